"""A development cluster uses the first free block of ports, which is stored with its data."""

import socket
from pathlib import Path

import pytest

from huffleraft.cli.dev.layout import HOST, lay_out
from huffleraft.errors import (
    ConfigurationInvalid,
    DataDirUnwritable,
    PortInUse,
    StorageCorrupt,
)
from tests.support.nodes import make_layout
from tests.support.ports import reserve_ports


def test_a_new_cluster_gets_neighbouring_ports(tmp_path: Path) -> None:
    ports = reserve_ports(5)
    layout = lay_out(5, tmp_path / "new" / "deep", ports[0])

    assert list(layout.addresses) == ["n1", "n2", "n3", "n4", "n5"]
    assert list(layout.addresses.values()) == [f"{HOST}:{port}" for port in ports]


def test_a_block_with_a_port_in_use_is_skipped(tmp_path: Path) -> None:
    ports = reserve_ports(12)
    with socket.create_server((HOST, ports[1])):
        assert lay_out(2, tmp_path, ports[0]).addresses["n1"] == f"{HOST}:{ports[10]}"


def test_a_kept_cluster_restarts_on_the_same_ports(tmp_path: Path) -> None:
    first = make_layout(2, tmp_path)

    assert lay_out(None, tmp_path) == first
    assert make_layout(2, tmp_path) == first


def test_a_kept_cluster_reports_which_of_its_ports_is_in_use(tmp_path: Path) -> None:
    taken = make_layout(2, tmp_path).addresses["n2"]
    host, _, port = taken.rpartition(":")
    with (
        socket.create_server((host, int(port))),
        pytest.raises(PortInUse, match=f"{taken} is in use"),
    ):
        lay_out(None, tmp_path)


def test_a_kept_cluster_of_another_size_is_refused(tmp_path: Path) -> None:
    make_layout(2, tmp_path)

    with pytest.raises(ConfigurationInvalid, match="holds a cluster of 2 nodes, not 3"):
        make_layout(3, tmp_path)


@pytest.mark.parametrize(
    "text", [b"", b"{", b"[]", b"{}", b'{"n 1": "a:1"}', b'{"n1": "a"}', b'{"n1": 5}', b"\xff"]
)
def test_a_damaged_file_is_named(tmp_path: Path, text: bytes) -> None:
    (tmp_path / "cluster.json").write_bytes(text)

    with pytest.raises(StorageCorrupt, match=r"cluster\.json is damaged"):
        lay_out(None, tmp_path)


def test_a_directory_that_cannot_be_created_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").touch()

    with pytest.raises(DataDirUnwritable, match="cannot be used as a data directory"):
        make_layout(1, tmp_path / "file" / "below")
