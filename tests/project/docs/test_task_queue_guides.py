"""The example of a Celery task that runs once."""

from celery import Celery
from sqlalchemy import create_engine
from sqlalchemy.orm import Mapped, mapped_column

from landed import Landed
from tests.project.docs.shop import IMPORTS, Base
from tests.support.pages import Page


class Shipment(Base):
    __tablename__ = "shipments"
    id: Mapped[int] = mapped_column(primary_key=True)
    order_id: Mapped[int]


def test_the_celery_example_runs():
    engine = create_engine("sqlite:///shop.sqlite")
    Base.metadata.create_all(engine)
    celery = Celery("shop", broker="memory://", set_as_current=False)
    celery.conf.task_always_eager = True
    landed = Landed("shop", engine, caller="anonymous")
    page = Page(
        "docs/guides/requests.md", **IMPORTS, landed=landed, Shipment=Shipment, engine=engine
    )
    page.run_sync("@celery.task", celery=celery)
    assert [page["ship"].delay(order).get() for order in (7, 8, 7)] == [1, 2, 1]
    engine.dispose()
