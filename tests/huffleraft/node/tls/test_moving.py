"""A cluster without TLS moves to it, node by node, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from huffleraft import Client
from huffleraft.client import Patience
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.raftstore.stores import stores


@pytest.mark.full
@pytest.mark.anyio
async def test_each_node_is_restarted_twice_and_nobody_is_left_without(tmp_path: Path) -> None:
    alice = certificates.client()
    secured = TlsFiles(alice.authority, alice.certificate, alice.key)
    written = 0
    async with stores(tmp_path) as cluster:
        endpoints, patience = list(cluster.bootstrap.values()), Patience(total=20.0)
        for plain_too in (True, False):
            client_files = None if plain_too else secured
            async with Client(endpoints, patience=patience, tls=client_files) as client:
                for node_id in cluster.bootstrap:
                    files = certificates.node(node_id)
                    cluster.tls[node_id] = TlsFiles(
                        files.authority, files.certificate, files.key, plain_too=plain_too
                    )
                    await cluster.close(node_id)
                    await cluster.open(node_id)
                    written += 1
                    await client.set("k", b"%d" % written)
        async with Client(endpoints, patience=patience, tls=secured) as client:
            assert (await client.get("k")).value == b"%d" % written
