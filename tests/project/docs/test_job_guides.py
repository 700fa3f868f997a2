"""The guides to jobs."""

import threading
from datetime import UTC, date, datetime, timedelta
from unittest.mock import Mock

import pytest
from sqlalchemy.orm import Session, sessionmaker

from landed import Landed
from tests.project.docs.sync_shop import (
    Export,
    Order,
    shop,
)
from tests.support.pages import Page

__all__ = ["shop"]
pytestmark = pytest.mark.real_loop


@pytest.fixture
def jobs_page(shop) -> Page:
    page = Page("docs/guides/jobs.md", **shop.names)
    page.run_sync("def place_order")
    return page


def test_the_jobs_example_expires_an_order_unless_it_is_cancelled(shop, jobs_page):
    page = jobs_page
    with shop.harness(page) as harness:
        page["place_order"]("tea")
        page["place_order"]("tea")
        page.run_sync("expire.reschedule", order_id=1)
        assert page["status"].state == "pending"
        harness.settle(after=timedelta(minutes=29))
        assert shop.column(Order.state) == ["new", "new"]
        harness.settle(after=timedelta(hours=2))
        assert shop.column(Order.state) == ["new", "expired"]


def test_the_example_of_debounce_merges_two_calls(shop, jobs_page):
    page = jobs_page
    registration = page.source("def reindex").partition("with sessions")[0]
    exec(registration, page.names)
    page.placeholders[registration] = ""
    with shop.harness(page):
        page.run_sync("def reindex")
    assert (page["second"].key, page["second"].created) == (page["first"].key, False)


def test_the_harness_runs_the_examples_of_a_queue_and_of_bulk_work(shop, jobs_page):
    page, written = jobs_page, []
    page.run_sync("def render_invoice", write_pdf=written.append)
    page.run_sync(
        "def index_product", write_search_entry=lambda _, product: written.append(product)
    )
    with shop.harness(page) as harness:
        for id, name in enumerate(("render_invoice", "index_product", "index_product_in_bulk")):
            shop.enqueue(page[name], id)
        harness.settle()
    assert sorted(written) == [0, 1, 2]


def test_the_example_hook_resets_a_thread_local_value_between_jobs(shop, jobs_page):
    page = Page("docs/guides/job-context.md", **jobs_page.names)
    current, inherited = threading.local(), []
    page.run_sync("def reset_current_user", current=current)

    @page["landed"].job
    def log_in(db: Session, user: str) -> None:
        inherited.append(vars(current).get("user"))
        current.user = user

    with shop.harness(page) as harness:
        shop.enqueue(log_in, "ann")
        shop.enqueue(log_in, "bob")
        harness.settle()
    assert inherited == [None, None]


def test_the_schedules_example_reports_the_day_of_its_tick(shop, jobs_page):
    page = Page("docs/guides/schedules.md", **jobs_page.names)

    @page["landed"].effect(key="{day}", on_unknown="incident")
    def send_report(api, day: date): ...

    page.run_sync("def close_day", send_report=send_report)
    with shop.harness(page, now=datetime(2030, 1, 1, 1, tzinfo=UTC)) as harness:
        harness.settle(after=timedelta(hours=1))
        assert [str(sent["day"]) for sent in harness.sent(send_report)] == ["2030-01-01"]


def test_the_examples_of_job_options_and_of_a_long_job_finish(shop, jobs_page):
    page = Page("docs/guides/retries.md", **jobs_page.names)
    page.run_sync("def recalculate")
    page = Page("docs/guides/long-jobs.md", **page.names)
    page.run_sync("def build_export", write_csv=lambda export: f"/{export}.csv")
    with shop.harness(page, Export(id=7)) as harness:
        with shop.sessions.begin() as db:
            job = page["recalculate"].later(db, 1)
        shop.enqueue(page["build_export"], 7)
        harness.settle()
        assert page["recalculate"].get_sync(job).state == "done"
        assert shop.column(Export.url) == ["/7.csv"]


def test_the_examples_of_bulk_and_batched_jobs_run(shop, jobs_page):
    exec(jobs_page.source("def reindex").partition("with sessions")[0], jobs_page.names)
    page = Page("docs/guides/batches.md", **jobs_page.names)
    page.run_sync("def expire_all")
    with shop.harness(page, *(Order(id=id) for id in range(1, 5))) as harness:
        page.run_sync(".later_many", order_ids=[1, 2])
        shop.enqueue(page["expire_all"], 3)
        harness.settle()
        assert shop.column(Order.state) == ["expired"] * 3 + ["new"]


def test_the_example_job_waits_for_its_video_without_an_error(shop, jobs_page):
    page = Page("docs/guides/retries.md", **jobs_page.names)
    urls = ["/7.mp4", None, None]
    page.run_sync("def import_video", fetch_video_url=lambda _: urls.pop())
    with shop.harness(page, Export(id=7)) as harness:
        shop.enqueue(page["import_video"], 7)
        harness.settle(after=timedelta(minutes=9))
        assert shop.column(Export.url) == [None]
        harness.settle(after=timedelta(minutes=2))
        assert shop.column(Export.url) == ["/7.mp4"]


def test_the_example_of_retry_ends_after_its_third_retry(shop, jobs_page):
    page = Page("docs/guides/retries.md", **jobs_page.names)
    fetch = Mock(side_effect=TimeoutError)
    page.run_sync("def import_captions", fetch_captions_url=fetch)
    with shop.harness(page, Export(id=7)) as harness:
        shop.enqueue(page["import_captions"], 7)
        for _ in range(4):
            with pytest.raises(page["Retry"]):
                harness.settle(after=timedelta(minutes=6))
        harness.settle(after=timedelta(hours=1))
        assert fetch.call_count == 4


def test_the_example_of_a_job_that_starts_at_most_once_runs(shop, jobs_page):
    page = Page("docs/guides/long-jobs.md", **jobs_page.names)
    page.run_sync("def import_orders")
    with shop.harness(page) as harness:
        with shop.sessions.begin() as db:
            job = page["import_orders"].later(db, "orders.csv")
        harness.settle()
        assert page["import_orders"].get_sync(job).state == "done"


def test_the_example_of_a_job_that_retries_only_some_errors_runs(shop, jobs_page):
    page = Page("docs/guides/long-jobs.md", **jobs_page.names)
    page.run_sync("def upload_report")
    with shop.harness(page) as harness:
        with shop.sessions.begin() as db:
            job = page["upload_report"].later(db, "report.csv")
        harness.settle()
        assert page["upload_report"].get_sync(job).state == "done"


def test_the_example_job_falls_back_in_its_last_attempt(shop, jobs_page):
    page = Page("docs/guides/retries.md", **jobs_page.names)
    fetch = Mock(side_effect=TimeoutError)
    page.run_sync("def add_thumbnail", fetch_thumbnail_url=fetch)
    with shop.harness(page, Export(id=7)) as harness:
        shop.enqueue(page["add_thumbnail"], 7)
        for _ in range(3):
            with pytest.raises(TimeoutError):
                harness.settle(after=60)
        harness.settle(after=60)
        assert (shop.column(Export.url), fetch.call_count) == (["/placeholder.png"], 4)


def test_the_example_of_retry_on_names_the_errors_that_are_retried():
    page = Page("docs/guides/long-jobs.md", landed=Landed("shop", sessionmaker()))
    page.run_sync("def upload_report")
    assert page["upload_report"].function.limits.retry_on == (ConnectionRefusedError,)
