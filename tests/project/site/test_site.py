"""The built documentation site. ``make docs`` builds it and then runs these tests."""

from __future__ import annotations

import re
from functools import cache
from html import unescape
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
from playwright.sync_api import expect, sync_playwright

from tests.system.browser.conftest import BROWSER, FLAGS, PATIENCE_MS

SITE = Path(__file__).parents[3] / "build/docs"


@cache
def read(page: Path) -> str:
    return page.read_text("utf-8")


@cache
def anchors(page: Path) -> set[str]:
    return set(re.findall(r' id="([^"]+)"', read(page)))


def pages() -> list[Path]:
    found = sorted(SITE.rglob("*.html"))
    assert found, "Build the site first: make docs"
    return found


def test_every_internal_link_on_the_docs_site_leads_to_an_existing_file_and_anchor() -> None:
    links = {
        (page.parent, page.name * link.startswith("#") + unescape(link))
        for page in pages()
        for link in re.findall(r'<\w+ [^>]*?\b(?:href|src)="([^"]+)"', read(page))
    }
    broken = []
    for folder, link in sorted(links):
        url = urlsplit(link)
        if url.scheme not in ("http", "https", "mailto"):
            target = (folder / unquote(url.path)).resolve()
            is_file = target.is_file() and target.is_relative_to(SITE) and not url.scheme
            if not is_file or (url.fragment and unquote(url.fragment) not in anchors(target)):
                broken.append(f"{folder.relative_to(SITE)}: {link}")
    assert [] == broken


@pytest.mark.parametrize(
    ("name", "definition"),
    [("Landed.run", "def run("), ("Api", "class Api"), ("install", "def install(")],
)
def test_a_source_link_of_the_api_reference_shows_the_definition(
    tab, name: str, definition: str
) -> None:
    tab.goto((SITE / "reference/api.html").as_uri())
    tab.locator('a[href^="../source/"]').get_by_text(name, exact=True).click()
    tab.wait_for_url(f"**/source/**#{name}")
    line = tab.content().partition(f'<span id="{name}">')[2].partition("\n")[0]
    assert definition in re.sub("<[^>]+>", "", line)


def test_the_site_serves_the_one_page_as_llms_txt() -> None:
    text = read(SITE / "llms.txt")
    assert text.startswith("# Landed on one page")
    links = re.findall(r"\]\(([^)#]+)", text)
    assert links
    assert [link for link in links if not (SITE / link).is_file()] == []


def test_the_built_docs_site_contains_no_unrendered_markup() -> None:
    left = re.compile(r"``|:(?:class|meth|func|doc|param)\b:?|<!-- include:|\[![A-Z]+\]")
    assert [] == [
        f"{page.relative_to(SITE)}: {found}"
        for page in pages()
        if not page.is_relative_to(SITE / "source")
        for found in left.findall(re.sub(r"(?s)<(pre|code)\b.*?</\1>", "", read(page)))
    ]


@pytest.fixture(scope="module")
def browser():
    if BROWSER is None:
        pytest.skip("no browser: apt install chromium")
    with sync_playwright() as playwright:
        launched = playwright.chromium.launch(executable_path=BROWSER, args=FLAGS)
        yield launched
        launched.close()


@pytest.fixture
def tab(browser):
    """A browser tab without a network. Any error, failed request or request to a server fails the test."""
    context = browser.new_context(offline=True, reduced_motion="reduce")
    context.set_default_timeout(PATIENCE_MS)
    tab, problems = context.new_page(), []
    tab.on("pageerror", lambda error: problems.append(str(error)))
    tab.on("requestfailed", lambda r: "NOT_FOUND" in r.failure and problems.append(r.url))
    tab.on("request", lambda r: r.url.startswith(("file:", "data:")) or problems.append(r.url))
    yield tab
    context.close()
    assert [] == problems


@pytest.mark.parametrize(
    ("query", "page"),
    [("tombstone", "guides/ordering.html"), ("idempotency_key_reused", "reference/errors.html")],
)
def test_docs_site_search_works_when_the_site_is_opened_from_local_files(
    tab, query: str, page: str
) -> None:
    tab.goto((SITE / "index.html").as_uri())
    tab.get_by_placeholder("Search").fill(query)
    tab.keyboard.press("Enter")
    tab.locator(f'#search-results a[href^="{page}"]').first.click()
    expect(tab.locator("article")).to_contain_text(query, timeout=PATIENCE_MS)


def test_the_search_leaves_out_the_pages_for_contributors(tab) -> None:
    tab.goto((SITE / "search.html").as_uri() + "?q=lease")
    expect(tab.locator(".search-summary")).to_contain_text("Search finished", timeout=PATIENCE_MS)
    assert tab.locator('#search-results a[href^="reference/"]').count() > 0
    assert tab.locator('#search-results a[href^="development/"]').count() == 0


def test_user_documentation_pages_fit_a_phone_screen_without_horizontal_scrolling(tab) -> None:
    tab.set_viewport_size({"width": 375, "height": 800})
    too_wide = []
    for page in pages():
        if page.relative_to(SITE).parts[0] not in ("source", "development", "genindex.html"):
            tab.goto(page.as_uri())
            if tab.evaluate("document.documentElement.scrollWidth > innerWidth"):
                too_wide.append(str(page.relative_to(SITE)))
    assert [] == too_wide


@pytest.mark.parametrize("system", ["light", "dark"])
def test_a_docs_diagram_follows_the_selected_light_or_dark_theme(tab, system: str) -> None:
    tab.emulate_media(color_scheme=system)
    tab.goto((SITE / "reference/effect-states.html").as_uri())
    image, seen = tab.locator("article img"), {}
    for theme in ("light", "dark"):
        tab.evaluate("theme => document.body.dataset.theme = theme", theme)
        seen[theme] = image.evaluate("image => getComputedStyle(image).colorScheme")
    assert seen == {"light": "light", "dark": "dark"}
    assert image.evaluate("image => image.naturalWidth") == 760
