"""The layout of a development cluster: its node ids, ports and data directories.

A cluster's identity is derived from its initial configuration, including the addresses, so a
resumed cluster must use its original ports. They are stored in `cluster.json`, next to the nodes'
data directories.
"""

from __future__ import annotations

import socket
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import msgspec

from huffleraft.cli.common.options import MalformedValueError, parse_advertised, parse_node_id
from huffleraft.errors import (
    ConfigurationInvalid,
    DataDirUnwritable,
    PortInUse,
    StorageCorrupt,
)
from huffleraft.node.tls.files import TlsFiles

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

HOST = "127.0.0.1"
FIRST_PORT, LAST_PORT = 7201, 32_000
"""The default range to search for free ports. It is below the system's ephemeral ports."""

NODES_DEFAULT, NODES_MAX = 3, 9
_FILE_BYTES_MAX = 64 << 10

CLIENT = "dev"
"""The name in the client certificate of a cluster that uses TLS."""


@dataclass(frozen=True, slots=True)
class Layout:
    """The addresses of a development cluster's nodes, and the directory that holds their data."""

    addresses: Mapping[str, str]
    data_dir: Path

    @property
    def certificates(self) -> Path:
        """The directory for the certificates of the nodes and the client."""
        return self.data_dir / "tls"

    @property
    def is_secure(self) -> bool:
        """Whether the cluster uses TLS, which it does if it has a certificate directory."""
        return self.certificates.is_dir()

    @property
    def scheme(self) -> str:
        """The URL scheme of the nodes: "http" or "https"."""
        return "https" if self.is_secure else "http"

    def make_certificates(self) -> None:
        """Create a CA and certificates for the nodes and a client, unless they already exist."""
        from huffleraft.node.tls.authority import create_authority, issue  # needs the `tls` extra

        if self.is_secure:
            return
        create_authority(self.certificates, "huffleraft")
        ends = datetime.now(UTC) + timedelta(days=365)
        for node_id in self.addresses:
            issue(self.certificates, "node", node_id, ["localhost", HOST], ends=ends)
        issue(self.certificates, "client", CLIENT, [], ends=ends)

    def tls_files(self, name: str = CLIENT) -> TlsFiles | None:
        """Return the TLS files of the node or client *name*, or None if TLS is not used."""
        if not self.is_secure:
            return None
        folder = self.certificates
        return TlsFiles(folder / "ca.crt", folder / f"{name}.crt", folder / f"{name}.key")

    @property
    def bootstrap(self) -> str:
        """The initial members, in the format of `serve --bootstrap`."""
        return ",".join(f"{node}={address}" for node, address in self.addresses.items())


def lay_out(nodes: int | None, data_dir: Path, first_port: int = FIRST_PORT) -> Layout:
    """Return the layout stored in *data_dir*, or create and store one with *nodes* nodes.

    A new layout gets the first free block of ports at or after *first_port*. The ports are not
    reserved until the nodes listen on them, so clusters that start at the same time should use
    different values of *first_port*.

    This function raises:

    - ConfigurationInvalid if the stored cluster has a different number of nodes.
    - PortInUse if one of the stored cluster's ports is taken.
    - DataDirUnwritable if the directory cannot be used.
    - StorageCorrupt if `cluster.json` is invalid.
    """
    file = data_dir / "cluster.json"
    try:
        data_dir.mkdir(parents=True, exist_ok=True)
        kept = _read(file)
        if kept is None:
            addresses = _first_free_block(nodes or NODES_DEFAULT, first_port)
            _write(file, addresses)
            return Layout(addresses, data_dir)
    except OSError as error:
        raise DataDirUnwritable(str(data_dir), error.strerror or str(error)) from None
    if nodes is not None and nodes != len(kept):
        raise ConfigurationInvalid(
            f"{data_dir} holds a cluster of {len(kept)} nodes, not {nodes}; "
            "omit --nodes, or use another directory"
        )
    _require_free(kept)
    return Layout(kept, data_dir)


# Reading and writing cluster.json.


def _read(file: Path) -> dict[str, str] | None:
    try:
        with file.open("rb") as stream:
            text = stream.read(_FILE_BYTES_MAX)
    except FileNotFoundError:
        return None
    try:
        members = msgspec.json.decode(text, type=dict[str, str])
        addresses = {
            parse_node_id(node): str(parse_advertised(address)) for node, address in members.items()
        }
    except (msgspec.MsgspecError, MalformedValueError, ConfigurationInvalid) as error:
        raise StorageCorrupt(str(file), "the start of the file", str(error)) from None
    if not 1 <= len(addresses) <= NODES_MAX:
        raise StorageCorrupt(str(file), "the list of nodes", f"it has {len(addresses)} nodes")
    return addresses


def _write(file: Path, addresses: Mapping[str, str]) -> None:
    """Write *addresses* to *file* atomically."""
    draft = file.with_suffix(".draft")
    draft.write_bytes(msgspec.json.format(msgspec.json.encode(addresses)) + b"\n")
    draft.replace(file)


# Finding free ports.


def _first_free_block(count: int, first_port: int) -> dict[str, str]:
    for first in range(first_port, LAST_PORT, 10):
        ports = range(first, first + count)
        if _first_in_use(ports) is None:
            return {f"n{number}": f"{HOST}:{port}" for number, port in enumerate(ports, start=1)}
    raise PortInUse(f"{HOST}:{first_port} and every block up to port {LAST_PORT}")


def _require_free(addresses: Mapping[str, str]) -> None:
    for address in addresses.values():
        port = int(address.rpartition(":")[2])
        if _first_in_use([port]) is not None:
            raise PortInUse(address)


def _first_in_use(ports: Sequence[int]) -> int | None:
    """Return the first of *ports* that is in use, or None if all of them are free."""
    with ExitStack() as held:
        for port in ports:
            listener = held.enter_context(socket.socket(socket.AF_INET, socket.SOCK_STREAM))
            # Set SO_REUSEADDR as the nodes do, so that a port in TIME_WAIT counts as free.
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                listener.bind((HOST, port))
                listener.listen(1)
            except OSError:
                return port
    return None
