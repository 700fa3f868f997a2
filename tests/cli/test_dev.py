"""The output of ``landed dev --send``."""

import httpx
import pytest

from landed.cli.app import run


def test_dev_send_prints_the_processing_timeline_of_the_sent_event(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """A function's error must not suggest that the event was not sent."""
    steps = [("Received", ""), ("paid handled it", ""), ("thank fails", "no mail server")]
    timeline = [{"text": text, "detail": detail} for text, detail in steps]
    event = {"state": "failed", "description": "no mail server", "timeline": timeline}
    monkeypatch.setattr(httpx, "post", lambda *_, **__: httpx.Response(200, json=event))
    assert run(["dev", "shop:app", "--send", "stripe:paid"]) == 0
    output = [
        "sent stripe:paid",
        "  Received",
        "  paid handled it",
        "  thank fails: no mail server",
    ]
    assert capsys.readouterr().out.splitlines() == output
