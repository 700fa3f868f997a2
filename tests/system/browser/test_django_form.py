"""A double-clicked form of the example Django project, in a real browser."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.support import forked
from tests.system.browser.conftest import Visit

# The first order stays uncommitted until the second click has reached the server.
SERVER = """
import threading
import django
django.setup()
from django.contrib.auth.models import User
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.db.models.signals import post_save
from shop.models import Order

call_command("migrate", verbosity=0)
User.objects.create_superuser("ann", password="secret")
application, is_placing, has_duplicate = get_wsgi_application(), threading.Event(), threading.Event()

def hold(**_):
    if not is_placing.is_set():
        is_placing.set()
        print("placing", flush=True)
        has_duplicate.wait(60)

def site(environ, start_response):
    if is_placing.is_set() and environ["REQUEST_METHOD"] == "POST":
        has_duplicate.set()
    return application(environ, start_response)

post_save.connect(hold, Order)
run("127.0.0.1", 0, site, threading=True, on_bind=lambda port: print(port, flush=True))
"""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    example = str(Path(__file__).parents[3] / "examples/applications/django_shop")
    environ = {**os.environ, "DJANGO_SETTINGS_MODULE": "shop.settings", "LANDED_DEV": "1"}
    command = [sys.executable, "-c", f"import sys; sys.path.insert(0, {example!r})\n{SERVER}"]
    with forked.Popen(command, cwd=tmp_path, env=environ, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def test_double_clicking_the_submit_button_of_a_django_form_places_one_order(
    server: subprocess.Popen[bytes], visit: Visit
) -> None:
    page = visit(f"http://127.0.0.1:{int(server.stdout.readline())}/")
    page.get_by_label("Username").fill("ann")
    page.get_by_label("Password").fill("secret")
    page.get_by_role("button", name="Log in").click()
    button = page.get_by_role("button", name="Place order")
    page.get_by_label("Email").fill("ann")
    button.click()
    expect(page.get_by_text("Enter a valid email address")).to_be_visible()

    page.get_by_label("Email").fill("ann@example.org")
    box = button.bounding_box()
    with page.expect_response(lambda response: response.status == 302) as redirect:
        page.mouse.click(box["x"] + 5, box["y"] + 5)
        assert server.stdout.readline() == b"placing\n"
        page.mouse.click(box["x"] + 5, box["y"] + 5)
    assert redirect.value.headers["idempotent-replayed"] == "true"
    expect(page.get_by_role("listitem")).to_have_text(["ann@example.org: new"])

    page.get_by_label("Email").fill("ann@example.org")  # the new page has a new key
    button.click()
    expect(page.get_by_role("listitem")).to_have_count(2)
