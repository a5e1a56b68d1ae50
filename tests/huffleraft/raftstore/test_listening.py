"""A node opens only the port that it is given, and serves the network only by choice."""

import pytest

from huffleraft import MemoryDisk, MemoryHub, RaftStore, TlsFiles
from huffleraft.errors import ConfigurationInvalid

TWO = {"n1": "n1.invalid:1", "n2": "n2.invalid:1"}


def refusal(disk, **options):
    with pytest.raises(ConfigurationInvalid) as refused, RaftStore.open(disk, **options):
        pass
    return str(refused.value)


def test_a_node_has_no_port_by_default_and_no_address_to_join():
    with RaftStore.open(MemoryDisk()) as store:
        assert store._node._opened.listening is None
        for name in ("address", "advertised"):
            with pytest.raises(ConfigurationInvalid, match="listen="):
                getattr(store, name)


@pytest.mark.parametrize(
    "options",
    [
        {"node_id": "n1", "bootstrap": TWO},
        {"join": "n2.invalid:1"},
        {"advertise": "n1.invalid:1"},
        {"access": "access.toml"},
        {"tls": TlsFiles("ca.crt", "n1.crt", "n1.key")},
    ],
    ids=lambda options: [*options][-1],
)
def test_an_option_that_needs_a_port_is_refused_without_one(tmp_path, options):
    assert "listen=" in refusal(tmp_path / "data", **options)
    assert not (tmp_path / "data").exists()


def test_a_member_with_peers_does_not_start_without_a_port():
    disk = MemoryDisk()
    with RaftStore.open(disk, node_id="n1", bootstrap=TWO, hub=MemoryHub()):
        pass
    assert "listen=" in refusal(disk)


@pytest.mark.parametrize("listen", ["0.0.0.0:0", "[::]:0", "192.0.2.1:0", "n1.invalid:0"])
def test_a_node_without_tls_refuses_to_serve_the_network(tmp_path, listen):
    assert "--insecure" in refusal(tmp_path / "data", listen=listen, advertise="n1.invalid:1")
    assert not (tmp_path / "data").exists()
