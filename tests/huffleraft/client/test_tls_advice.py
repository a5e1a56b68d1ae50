"""A command with the wrong TLS options names the option to change."""

from dataclasses import replace

import anyio
import pytest
from click.testing import CliRunner

from huffleraft import RaftStore
from huffleraft.cli.cluster import commands as cluster
from huffleraft.cli.common.exits import with_advice
from huffleraft.cli.kv import commands as kv
from huffleraft.client import Client, OperationFailed, SyncClient
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.test_who_gets_in import ONCE, tls

COMMANDS = [
    (kv, "get a"),
    (kv, "put a b"),
    (kv, "watch a"),
    (kv, "lock a true"),
    (cluster, "status"),
    (cluster, "verify"),
    (cluster, "members"),
    (cluster, "snapshot"),
    (cluster, "remove n2"),
]


@pytest.fixture(scope="module")
def address():
    with RaftStore.open(
        MemoryDisk(), tls=tls(certificates.node()), listen="127.0.0.1:0", create=True
    ) as store:
        yield store.address


@pytest.mark.parametrize("group, words", COMMANDS, ids=[words for _, words in COMMANDS])
def test_a_missing_ca_is_named(address, group, words):
    result = CliRunner().invoke(group.app, words.split(), env={"HUFFLERAFT_ENDPOINTS": address})
    assert result.exit_code != 0
    assert "--tls-ca" in result.output
    assert "majority" not in result.output


@pytest.mark.parametrize("has_tls, advice", [(True, "the cluster's CA"), (False, "leave out")])
def test_a_ca_that_is_wrong_or_not_needed_is_named(has_tls, advice):
    files = tls(certificates.node())
    other = replace(certificates.node(), authority=certificates.self_signed("n2").certificate)
    options = {"patience": ONCE, "tls": tls(other)}

    async def by_task():
        async with Client(store.address, **options) as client:
            await client.get("a")

    with (
        RaftStore.open(
            MemoryDisk(), tls=files if has_tls else None, listen="127.0.0.1:0", create=True
        ) as store,
        SyncClient(store.address, **options) as client,
    ):
        for get in (lambda: client.get("a"), lambda: anyio.run(by_task)):
            with pytest.raises(OperationFailed) as failed:
                get()
            assert advice in with_advice(failed.value, store.address, if_unknown="")
