"""Each release delivers the pages that the other has scheduled."""

import pytest
from sqlalchemy import update

from tests.support.internals import tasks
from tests.system.upgrade.deployment import NEW
from tests.system.upgrade.test_conflicts import Release

pytestmark = pytest.mark.timeout(900)


@pytest.mark.parametrize("releases", ["new old", "old new", "new new"])
def test_a_page_survives_its_first_incident_and_its_worker(old, app_db, releases):
    paths = {"old": old, "new": NEW}
    opener, sender = (Release(paths[name], app_db.url) for name in releases.split())
    opener.run("pager", "400", "404")
    options = "--app", "pager:landed", "--reason", "checked"
    opener.run("landed", "incidents", "resolve", "status/400", "accept", *options)
    app_db.age_alerts()
    sender.run("pager", "page", "die")
    app_db.transact(lambda conn: conn.execute(update(tasks).values(lease_until=1)))
    assert sender.run("pager", "page").split() == ["404"]
