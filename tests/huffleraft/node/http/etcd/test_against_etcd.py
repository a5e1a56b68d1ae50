"""A real etcd and a huffleraft follower give the same responses to the same requests."""

from __future__ import annotations

from pathlib import Path

import httpx2
import pytest

from tests.huffleraft.node.http.etcd.generated import random_requests
from tests.huffleraft.node.http.etcd.real_etcd import etcd, needs_etcd
from tests.huffleraft.node.http.etcd.scripts import ALL, SCRIPTS, Recorder, Script, b
from tests.huffleraft.raftstore.stores import STABLE, stores

pytestmark = [pytest.mark.anyio, needs_etcd]


async def run_script(url: str, script: Script) -> Recorder:
    async with httpx2.AsyncClient(base_url=url, trust_env=False, verify=False, timeout=10) as http:
        recorder = Recorder(http)
        await script(recorder)
        await recorder("kv/put", key=b("the end"))
        for previous in (False, True):
            await recorder.watch("the end", **ALL, start_revision=1, prev_kv=previous)
        return recorder


@pytest.mark.full
@pytest.mark.parametrize("script", [*SCRIPTS, random_requests], ids=lambda script: script.__name__)
async def test_the_responses_are_the_same(tmp_path: Path, script: Script) -> None:
    async with etcd(tmp_path / "etcd") as url:
        theirs = (await run_script(url, script)).normalized()
    # The generated script sends its many requests one after another.
    async with stores(tmp_path, settings=STABLE, timeout=150) as cluster:
        node = (await cluster.followers())[0]
        ours = (await run_script(f"http://{node.advertised}", script)).normalized()
    for mine, (path, status, document) in zip(ours, theirs, strict=True):
        # Debian builds etcd with an old grpc-gateway, which sends 412 where etcd's own sends 400.
        assert mine == (path, 400 if status == 412 else status, document)
