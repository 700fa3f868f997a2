"""Webhooks from Gitea, and writes to its API. Its issues, comments and deliveries are the oracle.

A case named ``control`` switches the protection off, and expects the harm that it prevents.
"""

import threading

import pytest
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session

from landed import Api, Found, NotFound
from landed.providers import GitHub
from tests.support.sample_app import SampleApp, note, until
from tests.support.serving import served
from tests.system.providers.lossy_proxy import LossyProxy
from tests.system.providers.servers import Gitea

pytestmark = pytest.mark.slow
DATABASES = ["postgres"]  # SQLite runs one handler at a time, which would hide a missing order

SECRET = "the secret of the webhook, 0123456789"


@pytest.fixture(scope="module")
def gitea():
    with Gitea() as server:
        yield server


@pytest.fixture
def repository(gitea):
    return gitea.create_repository()


@pytest.fixture
def proxy(gitea):
    with LossyProxy(gitea.port) as running:
        yield running


@pytest.fixture
def forge(proxy):
    return Api("gitea", f"{proxy.url}/api/v1", headers=dict(Gitea.HEADERS))


async def wait_for_deliveries(gitea, webhook, count):
    await until(lambda: len(gitea.list_delivery_statuses(webhook)) >= count)
    return gitea.list_delivery_statuses(webhook)


@pytest.mark.parametrize(
    ("secret", "content_type", "status", "titles"),
    [
        pytest.param(SECRET, "json", 200, ["Größe & <b>"], id="right secret"),
        pytest.param("another secret", "json", 401, [], id="wrong secret"),
        # GitHub signs the form, but Gitea signs the JSON in it.
        pytest.param(SECRET, "form", 401, [], id="form"),
    ],
)
async def test_github_accepts_only_a_json_delivery_that_gitea_signed_with_the_secret(
    app_db, gitea, repository, secret, content_type, status, titles
):
    app = SampleApp(app_db, "postgresql+asyncpg")

    @app.landed.webhooks(GitHub(SECRET)).on("issues")
    async def store_title(event, db: AsyncSession):
        await db.execute(note(event.object["issue"]["title"]))

    async with app:
        with served(app.landed.asgi(only="webhooks")) as url:
            webhook = gitea.add_webhook(repository, f"{url}/github", secret, content_type)
            gitea.call("POST", f"{repository}/issues", title="Größe & <b>")
            statuses = await wait_for_deliveries(gitea, webhook, 1)
        await app.work()
    assert (statuses, app.notes()) == ([status], titles)


@pytest.mark.parametrize(
    ("options", "first_state"),
    [({}, "closed"), ({"order_by": None}, "open")],
    ids=["default order", "control"],
)
async def test_an_issue_that_is_opened_and_closed_in_a_backlog_ends_as_closed(
    app_db, gitea, repository, options, first_state
):
    app, second_issue_started = SampleApp(app_db), threading.Event()

    @app.landed.webhooks(GitHub(SECRET), **options).on("issues", timeout=120)
    def copy_state(event, db: Session):
        issue = event.object["issue"]
        # The first event keeps one of two slots until the other slot has reached the last event.
        # By then, "closed" has either been handled, or been left to wait.
        if issue["number"] == 2:
            second_issue_started.set()
        elif event.object["action"] == "opened":
            assert second_issue_started.wait(60)
        db.execute(note(f"{issue['number']} {issue['state']}"))

    changes = [
        ("POST", "issues", {"title": "First"}),
        ("PATCH", "issues/1", {"state": "closed"}),
        ("POST", "issues", {"title": "Second"}),
    ]
    async with app:
        with served(app.landed.asgi(only="webhooks")) as url:
            webhook = gitea.add_webhook(repository, f"{url}/github", SECRET, "json")
            for count, (method, path, fields) in enumerate(changes, 1):
                gitea.call(method, f"{repository}/{path}", **fields)
                assert await wait_for_deliveries(gitea, webhook, count) == [200] * count
        await app.landed.worker(concurrency=2).run_until_idle()
    issues = gitea.call("GET", f"{repository}/issues?state=all")
    assert {issue["number"]: issue["state"] for issue in issues} == {1: "closed", 2: "open"}
    assert len(app.notes()) == 3
    assert dict(text.split() for text in app.notes()) == {"1": first_state, "2": "open"}


@pytest.mark.parametrize(
    ("has_lookup", "comments"), [(True, 1), (False, 2)], ids=["lookup", "control"]
)
async def test_a_lookup_prevents_a_second_comment_after_a_lost_response(
    app_db, gitea, repository, proxy, forge, has_lookup, comments
):
    app = SampleApp(app_db)

    @app.landed.effect(forge, key="{issue}", on_unknown="retry")
    async def comment(api, issue: int, text: str):
        return await api.post(f"{repository}/issues/{issue}/comments", json={"body": text})

    async def find_comment(api, issue: int, text: str):
        response = await api.get(f"{repository}/issues/{issue}/comments")
        texts = [posted["body"] for posted in response.raise_for_status().json()]
        return Found() if text in texts else NotFound()

    if has_lookup:
        comment.lookup(find_comment)
    gitea.call("POST", f"{repository}/issues", title="First")
    proxy.lose_response(b"POST /")
    async with app:
        app.enqueue(comment, 1, "Thanks")
        await app.retry(3)
        assert gitea.list_comments(repository) == ["Thanks"] * comments
        assert (proxy.faults, (await comment.get(1)).succeeded) == (1, True)
        assert await app.incidents() == []


@pytest.mark.parametrize("is_lost", [False, True], ids=["gone before", "lost response"])
@pytest.mark.parametrize("despite", [404, None], ids=["despite", "control"])
async def test_a_delete_that_finds_its_comment_gone_succeeds(
    app_db, gitea, repository, proxy, forge, despite, is_lost
):
    app = SampleApp(app_db)

    @app.landed.effect(forge, key="{comment}", on_unknown="retry")
    def delete(api, comment: int):
        response = api.delete(f"{repository}/issues/comments/{comment}")
        return Found(despite=despite) if response.status_code == 404 else response

    gitea.call("POST", f"{repository}/issues", title="First")
    comment = 1_000_000
    if is_lost:
        comment = gitea.call("POST", f"{repository}/issues/1/comments", body="Spam")["id"]
        proxy.lose_response(b"DELETE /")
    async with app:
        app.enqueue(delete, comment)
        await app.retry(3)
        assert (proxy.faults, gitea.list_comments(repository)) == (is_lost, [])
        outcome = (await delete.get(comment)).succeeded, len(await app.incidents())
        assert outcome == ((True, 0) if despite else (None, 1))
