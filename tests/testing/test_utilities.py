"""The public utilities of ``landed.testing``."""

from __future__ import annotations

import httpx
import pytest

from landed.effects.rules.contracts import check_contract
from landed.testing import FaultyApi


@pytest.fixture
def remote():
    with FaultyApi() as running:
        yield running


@pytest.fixture(scope="module")
def client():
    with httpx.Client(verify=False, timeout=10) as made:
        yield made


def action(client, remote, key="k", body=b"1", **headers):
    sent = {"Idempotency-Key": key} | {n.replace("_", "-"): v for n, v in headers.items()}
    return client.post(f"{remote.url}/effects", content=body, headers=sent)


def test_the_fake_api_executes_once_per_key_and_counts_executions(remote, client):
    first, again = action(client, remote), action(client, remote)
    assert (first.status_code, first.content) == (200, b'{"executed":"k"}')
    assert again.content == first.content
    assert action(client, remote, body=b"2").status_code == 422
    assert action(client, remote, "k2", Landed_Fence="d/i/2").status_code == 200
    assert action(client, remote, "k1", Landed_Fence="d/i/1").status_code == 412
    assert (remote.executions, remote.newest("i")) == ({"k": 1, "k2": 1}, (2, b"1"))
    assert [seen.key for seen in remote.requests] == ["k", "k", "k", "k2", "k1"]
    assert check_contract(remote.contract(), api="f") == ()


@pytest.mark.parametrize(("fault", "executed"), [("hang", 0), ("execute-and-hang", 1)])
def test_the_fake_api_holds_a_request_until_the_test_releases_it(remote, client, fault, executed):
    remote.next(fault)
    with pytest.raises(httpx.ReadTimeout):
        client.post(
            f"{remote.url}/effects", content=b"1", headers={"Idempotency-Key": "k"}, timeout=0.1
        )
    assert remote.effects == executed
    remote.release()
    assert action(client, remote).status_code == 200


def test_the_fake_api_executes_a_duplicate_twice_only_if_idempotency_keys_are_disabled(
    remote, client
):
    remote.next("twice")
    action(client, remote)
    assert remote.effects == 1
    with FaultyApi(has_keys=False) as careless:
        careless.next("twice")
        action(client, careless)
        assert careless.executions == {"k": 2}
        assert client.get(f"{careless.url}/effects/k").headers["landed-key-state"] == "completed"


def test_the_fake_api_executes_a_request_again_after_its_key_expires(remote, client):
    action(client, remote)
    remote.next("forget")
    action(client, remote)
    assert remote.executions == {"k": 2}


def test_the_fake_api_supports_lookups_tombstones_and_fences_only_when_enabled(remote, client):
    def write_tombstone(at, key):
        return client.post(f"{at.url}/effects/{key}/tombstone").status_code

    assert client.get(f"{remote.url}/effects/k").status_code == 404
    action(client, remote)
    assert client.get(f"{remote.url}/effects/k").content == b'{"executed":"k"}'
    assert (write_tombstone(remote, "k"), write_tombstone(remote, "never")) == (409, 200)
    assert action(client, remote, "never").status_code == 410
    with FaultyApi(has_lookup=False, has_tombstone=False, has_fence=False) as plain:
        assert client.get(f"{plain.url}/effects/k").status_code == 501
        assert write_tombstone(plain, "k") == 501
        for version in (2, 1):
            fence = {"Landed_Fence": f"d/i/{version}"}
            assert action(client, plain, f"k{version}", **fence).status_code == 200
