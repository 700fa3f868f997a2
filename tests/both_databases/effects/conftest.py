import pytest

from tests.both_databases.sample_app import SampleApp


@pytest.fixture
def app(app_db) -> SampleApp:
    return SampleApp(app_db)
