"""A command with the wrong TLS options names the option to change."""

import pytest
from typer.testing import CliRunner

from huffleraft import RaftStore
from huffleraft.cli.cluster import commands as cluster
from huffleraft.cli.common import security
from huffleraft.cli.kv import commands as kv
from huffleraft.store.memory import MemoryDisk
from tests.tls import certificates
from tests.tls.test_who_gets_in import tls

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
    with RaftStore.open(MemoryDisk(), tls=tls(certificates.node())) as store:
        yield store.address


@pytest.mark.slow
@pytest.mark.parametrize("group, words", COMMANDS, ids=[words for _, words in COMMANDS])
def test_a_missing_ca_is_named(address, monkeypatch, group, words):
    monkeypatch.setattr(security, "_given", [])
    result = CliRunner().invoke(group.app, words.split(), env={"HUFFLERAFT_ENDPOINTS": address})
    assert result.exit_code != 0
    assert "--tls-ca" in result.output
    assert "majority" not in result.output
