"""Builds the TLS contexts that clients use, and rebuilds them when the certificate files change."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import TYPE_CHECKING

from huffleraft.node.tls.files import RELOAD_FAILED, TlsFiles, absolute, load
from huffleraft.system.reloading import Reloaded

if TYPE_CHECKING:
    import ssl

_log = logging.getLogger("huffleraft.tls")


def client_context(files: TlsFiles) -> ssl.SSLContext:
    """Return a TLS context for connecting to nodes, with host name verification enabled.

    Raises ConfigurationInvalid if *files* cannot be read or are invalid.
    """
    import ssl  # noqa: PLC0415  # imported lazily, so that commands without TLS start faster

    files.read()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.hostname_checks_common_name = False  # the common name is a node ID, not a host name
    load(context, files)
    return context


def client_contexts(files: TlsFiles | None) -> Callable[[], ssl.SSLContext | None]:
    """Return a function that provides the current TLS context, reloading *files* if they change.

    If *files* is None, the function always returns None.
    """
    if files is None:
        return lambda: None
    files = absolute(files)

    def load_replacement(_contents: object) -> ssl.SSLContext:
        from huffleraft.node.tls.trial import require_valid_now  # noqa: PLC0415  # imports ssl

        context = client_context(files)
        require_valid_now(files)
        return context

    def first(_contents: object) -> ssl.SSLContext:
        return client_context(files)

    return Reloaded(files.read, load_replacement, _log, RELOAD_FAILED, first=first).current
