"""Every route that streams, and every blocking watch, delivers generated changes at once."""

import json
import random
import re
import shutil
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path

import pytest

from huffleraft import RaftStore, SyncClient
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.http.proxies import mock_proxy, nginx
from tests.support.processes import TIMEOUT
from tests.support.seed import SEED

pytestmark = pytest.mark.full

ALL_KEYS = json.dumps({"create_request": {"key": "AA==", "range_end": "AA=="}})
"""The body with which etcd's API watches all keys. The native API does so by default."""


@pytest.fixture
def store():
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as opened:
        yield opened


@contextmanager
def request(address, method, path):
    with closing(HTTPConnection(address, timeout=TIMEOUT)) as connection:
        connection.request(method, path, ALL_KEYS if method == "POST" else None)
        with connection.getresponse() as response:
            yield response


def find_streaming_routes(address):
    """Try each route that the OpenAPI document or etcd's page names; yield those that stream."""
    with request(address, "GET", "/v1/openapi.json") as response:
        paths = json.load(response)["paths"]
    routes = [(one.upper(), path) for path in paths for one in paths[path].keys() & {"get", "post"}]
    page = (Path(__file__).parents[4] / "docs" / "store" / "etcd-api.md").read_text(
        encoding="utf-8"
    )
    for group, names in re.findall(r"`/v3/(\w+/|)([\w/]+`(?:, `\w+`)*)", page):
        for name in re.findall(r"[\w/]+", names):
            routes += [("POST", f"/{version}/{group}{name}") for version in ("v3", "v3beta")]
    for route in sorted(set(routes)):
        with request(address, *route) as response:
            if response.length is None:
                yield route


def draw_write(rng):
    return f"{rng.choice(['', 'a/', 'é'])}{rng.randrange(3)}", rng.randbytes(
        2 ** rng.randint(3, 15)
    )


@pytest.mark.parametrize("proxy", ["mock", "nginx"])
def test_each_change_passes_a_buffering_proxy_before_the_next_is_made(store, proxy, tmp_path):
    if proxy == "nginx" and not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    rng = random.Random(SEED)
    routes = list(find_streaming_routes(store.address))
    assert len(routes) >= 3, "the search has missed a route that streams"
    with (
        mock_proxy(store.address) if proxy == "mock" else nginx(store.address, tmp_path) as address
    ):
        for route in routes:
            missing = 10
            with suppress(TimeoutError), request(address, *route) as stream:
                while missing:
                    key, value = draw_write(rng)
                    store.set(key, value)
                    if not any(b64encode(value) in line for line in stream):
                        break
                    missing -= 1
            assert not missing, f"stream-prompt: {route} lacks a change; HUFFLERAFT_SEED={SEED}"


@pytest.mark.parametrize("kind", ["embedded", "client"])
def test_a_blocking_watch_reports_each_write_after_the_call(store, kind):
    rng = random.Random(SEED)
    with SyncClient(store.address) as client, ThreadPoolExecutor() as threads:
        for _ in range(10):
            changes = (client if kind == "client" else store).watch()
            writes = [draw_write(rng) for _ in range(rng.randint(1, 5))]
            for write in writes:
                store.set(*write)
            for write in writes:
                reading = threads.submit(next, changes)
                while not wait([reading], timeout=1).done:
                    store.set("later", b"")  # so that a watch that missed the write returns
                found = [(one.key, one.value) for one in reading.result().keys]
                assert found == [write], f"watch-complete: HUFFLERAFT_SEED={SEED}"
