"""The same requests to a real etcd and to a node that does not lead: the answers are the same."""

from __future__ import annotations

from pathlib import Path

import httpx2
import pytest

from tests.huffleraft.http.etcd.drawn import anything
from tests.huffleraft.http.etcd.real_etcd import etcd, needs_etcd
from tests.huffleraft.http.etcd.stories import ALL, STORIES, Story, Teller, b
from tests.huffleraft.raftstore.stores import STABLE, stores

pytestmark = [pytest.mark.anyio, needs_etcd]


async def told(url: str, story: Story) -> Teller:
    async with httpx2.AsyncClient(base_url=url, trust_env=False, verify=False, timeout=10) as http:
        teller = Teller(http)
        await story(teller)
        await teller("kv/put", key=b("the end"))
        for previous in (False, True):
            await teller.watch("the end", **ALL, start_revision=1, prev_kv=previous)
        return teller


@pytest.mark.deep
@pytest.mark.parametrize("story", [*STORIES, anything], ids=lambda story: story.__name__)
async def test_answers_are_the_same(tmp_path: Path, story: Story) -> None:
    async with etcd(tmp_path / "etcd") as url:
        theirs = (await told(url, story)).normal()
    # The generated story sends its many requests one after another.
    async with stores(tmp_path, settings=STABLE, timeout=150) as cluster:
        node = (await cluster.followers())[0]
        ours = (await told(f"http://{node.advertised}", story)).normal()
    for mine, wanted in zip(ours, theirs, strict=True):
        assert mine == wanted
