"""Checks that the options of `huffleraft serve` are consistent, before anything is written.

Click has already parsed the individual options. `serve` stops at the first error that is found
here, and `config check` reports all of them.
"""

from __future__ import annotations

from importlib.util import find_spec
from typing import TYPE_CHECKING

from huffleraft.core import Limits
from huffleraft.errors import ConfigurationInvalid, DataDirEmpty, HuffleraftError, IdentityMismatch
from huffleraft.node.settings import NodeSettings, default_trailing_entries
from huffleraft.node.store.inspection import find_identity
from huffleraft.node.tls.files import TlsFiles
from huffleraft.system.installing import install_command

if TYPE_CHECKING:
    from collections.abc import Iterator

    from huffleraft.cli.serve.options import ServeOptions


def check_options(options: ServeOptions) -> None:
    """Raise HuffleraftError if *options* cannot work. The TLS and access files are not read."""
    for check in (build_tls_files, build_settings, _check_identity, _check_backend):
        check(options)


def find_errors(options: ServeOptions) -> Iterator[HuffleraftError]:
    """Yield each error in *options* that would keep a node from starting. No files are written."""
    for check in (build_settings, _check_identity, _check_backend, _check_security):
        try:
            check(options)
        except HuffleraftError as error:
            yield error


def find_start_refusal(options: ServeOptions) -> DataDirEmpty | None:
    """Return why valid *options* need another flag for a first start, or None if they do not."""
    from huffleraft.raftstore.lifecycle.bootstrap import may_create

    if options.join is not None or may_create(options.create, options.bootstrap, listens=True):
        return None
    is_empty = find_identity(options.data_dir) is None
    return DataDirEmpty(str(options.data_dir.absolute())) if is_empty else None


def build_settings(options: ServeOptions) -> NodeSettings:
    """Return the node's settings. Raise ConfigurationInvalid if they are inconsistent."""
    trailing = options.trailing_entries
    if trailing is None:
        trailing = default_trailing_entries(options.snapshot_entries)
    try:
        return NodeSettings(
            heartbeat=options.heartbeat_ms / 1000,
            election_min=options.election_ms.least / 1000,
            election_max=options.election_ms.most / 1000,
            lease_reads=options.lease_reads,
            clock_drift=options.clock_drift,
            request_timeout=options.request_timeout,
            forward=options.forward,
            snapshot_entries=options.snapshot_entries,
            verify_interval=options.verify_interval or None,
            limits=Limits(trailing_entries=trailing, retained_bytes=options.retained_mib << 20),
        )
    except ValueError as error:
        raise ConfigurationInvalid(str(error)) from None


def build_tls_files(options: ServeOptions) -> TlsFiles | None:
    """Return the node's TLS files, or None if it does not use TLS.

    Raise ConfigurationInvalid if only some of the files are given.
    """
    ca, cert, key = options.tls_ca, options.tls_cert, options.tls_key
    if ca is None and cert is None and key is None and not options.plain_too:
        return None
    if ca is None or cert is None or key is None:
        raise ConfigurationInvalid(
            "TLS needs --tls-cert, --tls-key and --tls-ca; give all three or none"
        )
    return TlsFiles(ca, cert, key, plain_too=options.plain_too)


def _check_backend(options: ServeOptions) -> None:
    if options.backend == "trio" and find_spec("trio") is None:
        raise ConfigurationInvalid(
            f"trio is not installed; run on asyncio, or install it: {install_command('trio')}"
        )


def _check_security(options: ServeOptions) -> None:
    """Load the TLS files and the access file, as a starting node does."""
    from huffleraft.node.http.access import Access
    from huffleraft.node.http.sites import check_host_names
    from huffleraft.node.tls.credentials import Credentials
    from huffleraft.raftstore.lifecycle.bootstrap import certified_node_id
    from huffleraft.raftstore.lifecycle.exposure import check_encrypted

    tls = build_tls_files(options)
    credentials = Credentials(tls) if tls is not None else None
    if credentials is not None:
        certified_node_id(credentials.identity.name, options.node_id)
    if options.host_names:
        check_host_names(map(str.strip, options.host_names.split(",")))
    has_tokens, listen = options.access is not None, str(options.listen)
    check_encrypted(listen, credentials, has_tokens=has_tokens, insecure=options.insecure)
    if options.access is not None:
        Access(options.access)


def _check_identity(options: ServeOptions) -> None:
    """Check the node's id, and the options for bootstrapping or joining a cluster.

    Once the data directory has been initialized, --bootstrap, --join and --learner are not checked.
    The user can therefore leave them on the command line when restarting the node.
    """
    if (stored := find_identity(options.data_dir)) is not None:
        if options.node_id not in (None, stored.node_id):
            raise IdentityMismatch("node id", stored.node_id, options.node_id)
        return
    if options.create is False and options.join is None:
        raise DataDirEmpty(str(options.data_dir.absolute()))
    if options.learner and options.join is None:
        raise ConfigurationInvalid("--learner requires --join; give both or neither")
    members = None if options.create is False else options.bootstrap
    if members is not None and (options.join is None or options.node_id in members):
        _check_bootstrap(options, members)
    elif options.advertise is None and options.listen.is_unspecified:
        raise ConfigurationInvalid(
            f"the node listens on the wildcard address {options.listen}, which others cannot "
            "connect to; give its real address with --advertise HOST:PORT"
        )


def _check_bootstrap(options: ServeOptions, members: dict[str, str]) -> None:
    if options.join is not None:
        raise ConfigurationInvalid(
            "a node cannot both join a cluster (--join) and be an initial member (--bootstrap); "
            "give only one of these options, or an id that --bootstrap does not list"
        )
    if options.node_id is None and options.tls_cert is not None:
        return  # the id comes from the certificate, and is checked when the node opens
    if options.node_id is None:
        raise ConfigurationInvalid(
            "--bootstrap lists the initial members; use --id to specify which of them this node is"
        )
    if options.node_id not in members:
        raise ConfigurationInvalid(
            f"--id {options.node_id} is not in --bootstrap, which lists {', '.join(members)}; "
            "the list must include this node"
        )
    address = members[options.node_id]
    if options.advertise is not None and str(options.advertise) != address:
        raise ConfigurationInvalid(
            f"--advertise is {options.advertise}, but --bootstrap has {address} for "
            f"{options.node_id}; give the same address in both"
        )
