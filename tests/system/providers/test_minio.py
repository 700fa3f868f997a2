"""boto3 against MinIO, and MinIO's notifications. The versions of its objects are the oracle.

A case named ``control`` switches the protection off, and expects the harm that it prevents.
"""

import json
from io import BytesIO

import pytest
from sqlalchemy import update
from sqlalchemy.orm import Session

from landed import Api, Found, NotFound
from landed.providers import Webhook
from tests.support.internals import effects
from tests.support.pages import Page
from tests.support.sample_app import SampleApp, until
from tests.support.serving import served
from tests.system.providers.lossy_proxy import LossyProxy
from tests.system.providers.servers import Minio

pytestmark = pytest.mark.slow
DATABASES = ["sqlite"]


@pytest.fixture(scope="module")
def minio():
    with Minio() as server:
        yield server


@pytest.fixture
def bucket(minio):
    return minio.create_bucket()


@pytest.fixture
def proxy(minio):
    with LossyProxy(minio.port) as running:
        yield running


@pytest.fixture
def client(minio, proxy):
    return minio.connect(proxy.url)


def expire_attempts(app_db):
    """Let the timeout of each attempt pass. A short timeout would fail on a slow machine."""
    earlier = update(effects).values(send_deadline=effects.c.send_deadline - 3_600_000_000)
    app_db.transact(lambda conn: conn.execute(earlier))


@pytest.mark.parametrize(
    ("fault", "is_recorded", "versions"),
    [
        pytest.param(LossyProxy.lose_response, True, 1, id="lost response"),
        pytest.param(LossyProxy.withhold_request, True, 1, id="lost request"),
        pytest.param(LossyProxy.lose_response, False, 2, id="control"),  # boto3 retries by itself
    ],
)
async def test_a_recorded_client_with_a_lookup_writes_one_version(
    app_db, minio, bucket, proxy, client, fault, is_recorded, versions
):
    app, storage = SampleApp(app_db), Api("s3")
    via = storage.record(client) if is_recorded else None

    @app.landed.effect(storage, key="{name}", via=via, on_unknown="incident")
    def store(api, name: str):
        client.put_object(Bucket=bucket, Key=name, Body=b"invoice")

    @store.lookup(final_after=60)
    def find(api, name: str):
        is_stored = client.list_objects_v2(Bucket=bucket, Prefix=name)["KeyCount"]
        return Found() if is_stored else NotFound()

    fault(proxy, b"PUT /")
    async with app:
        app.enqueue(store, "7")
        await app.work()
        expire_attempts(app_db)
        await app.retry(3)
        assert minio.read_versions(bucket, "7") == [b"invoice"] * versions
        assert (proxy.faults, (await store.get("7")).succeeded) == (1, True)
        assert await app.incidents() == []


@pytest.mark.parametrize("use_threads", [False, True], ids=["no threads", "control"])
async def test_upload_fileobj_is_recorded_only_without_threads(
    app_db, minio, bucket, proxy, client, use_threads
):
    app, storage = SampleApp(app_db), Api("s3")
    config = pytest.importorskip("boto3.s3.transfer").TransferConfig(use_threads=use_threads)

    @app.landed.effect(storage, key="{name}", via=storage.record(client))
    def upload(api, name: str):
        client.upload_fileobj(BytesIO(b"invoice"), bucket, name, Config=config)

    proxy.lose_response(b"PUT /")
    async with app:
        app.enqueue(upload, "7")
        await app.retry(3)
        assert minio.read_versions(bucket, "7") == [b"invoice"] * (2 if use_threads else 1)
        assert (await upload.get("7")).state == ("confirmed" if use_threads else "unknown")


@pytest.mark.parametrize("is_lost", [False, True], ids=["stored before", "lost response"])
@pytest.mark.parametrize("has_despite", [True, False], ids=["despite", "control"])
async def test_the_guides_conditional_write_succeeds_if_it_meets_its_own_object(
    app_db, minio, bucket, proxy, client, has_despite, is_lost
):
    app = SampleApp(app_db)
    page = Page("docs/guides/vendor-sdks.md", landed=app.landed, Api=Api, BUCKET=bucket)
    page.placeholders['boto3.client("s3")'] = "client"
    if not has_despite:
        page.placeholders["despite=412"] = ""
    await page.run("def archive", client=client)
    if is_lost:
        proxy.lose_response(b"PUT /")
    else:
        minio.s3.put_object(Bucket=bucket, Key="invoices/7", Body=b"invoice")
    async with app:
        app.enqueue(page["archive"], 7, "invoice")
        await app.retry(3)
        assert (proxy.faults, minio.read_versions(bucket, "invoices/7")) == (is_lost, [b"invoice"])
        assert (await page["archive"].get(7)).succeeded is (True if has_despite else None)
        assert await app.incidents() == []


async def load_tombstone_recipe(app, client, bucket, *, has_tombstone=True):
    storage = Api("s3")
    names = {"storage": storage, "s3": storage.record(client), "BUCKET": bucket}
    page = Page("docs/guides/ordering.md", landed=app.landed, **names)
    if not has_tombstone:
        page.placeholders["@publish.tombstone"] = ""
    await page.run("def publish")
    return page["publish"]


async def enqueue_and_cancel(app, publish):
    app.enqueue(publish, "7", "offer")
    await app.work()
    with app.sessions.begin() as db:
        assert not publish.cancel(db, "7")  # the outcome is unknown


@pytest.mark.parametrize(
    ("has_tombstone", "loses_tombstone", "expected"),
    [
        pytest.param(True, False, (False, 0, 412, [b""]), id="tombstone"),
        pytest.param(True, True, (False, 0, 412, [b""]), id="its response is lost"),
        pytest.param(False, False, (None, 1, 200, [b"offer"]), id="control"),
    ],
)
async def test_a_tombstone_stops_the_delayed_request_of_a_cancelled_effect(
    app_db, minio, bucket, proxy, client, has_tombstone, loses_tombstone, expected
):
    app = SampleApp(app_db)
    publish = await load_tombstone_recipe(app, client, bucket, has_tombstone=has_tombstone)
    proxy.withhold_request(b"PUT /")
    async with app:
        await enqueue_and_cancel(app, publish)
        if loses_tombstone:
            proxy.lose_response(b"PUT /")
        await app.retry(3)
        outcome = (await publish.get("7")).succeeded, len(await app.incidents())
    assert (*outcome, proxy.deliver_withheld(), minio.read_versions(bucket, "7")) == expected
    assert proxy.faults == 1 + loses_tombstone


async def test_a_tombstone_that_comes_too_late_reports_the_write(
    app_db, minio, bucket, proxy, client
):
    app = SampleApp(app_db)
    publish = await load_tombstone_recipe(app, client, bucket)
    proxy.withhold_request(b"PUT /")
    async with app:
        await enqueue_and_cancel(app, publish)
        assert proxy.deliver_withheld() == 200
        await app.retry(3)
        assert ((await publish.get("7")).succeeded, await app.incidents()) == (True, [])
    assert minio.read_versions(bucket, "7") == [b"offer"]


@pytest.mark.parametrize(
    ("handles_each_delivery", "copies"), [(False, 1), (True, 2)], ids=["deduplicated", "control"]
)
async def test_a_redelivered_notification_runs_one_job(
    app_db, minio, bucket, handles_each_delivery, copies
):
    app, copy_bucket = SampleApp(app_db), minio.create_bucket()

    def verify(headers, body):
        return headers.get("authorization") == f"Bearer {Minio.TOKEN}"

    def read(headers, body):
        (record,) = json.loads(body)["Records"]
        return record["s3"]["object"]["versionId"], record["eventName"]

    @app.landed.job  # without a key, which would deduplicate too
    def copy(db: Session, source: str):
        minio.s3.copy_object(Bucket=copy_bucket, Key="copy", CopySource=source)

    sender = Webhook("minio", verify=verify, read=read, change_notices=handles_each_delivery)

    @app.landed.webhooks(sender).on("s3:ObjectCreated:Put")
    def created(event, db: Session):
        copy.later(db, event.object["Key"])

    async with app:
        with served(app.landed.asgi(only="webhooks")) as url:
            proxy = minio.webhook_proxy
            proxy.target, faults_before = int(url.rpartition(":")[2]), proxy.faults
            proxy.lose_response(b"POST /")
            minio.subscribe(bucket)
            minio.s3.put_object(Bucket=bucket, Key="7", Body=b"photo")
            await until(lambda: proxy.faults > faults_before and not minio.has_notifications())
        await app.work()
        assert await app.incidents() == []
    assert minio.read_versions(copy_bucket, "copy") == [b"photo"] * copies
