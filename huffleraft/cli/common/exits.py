"""Exit codes and error messages of the commands.

Every expected failure has an exit code for scripts and a one-line message on standard error. A
traceback always indicates a bug in huffleraft, never a user's mistake.
"""

from __future__ import annotations

import signal
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, NoReturn

from huffleraft.errors import DiskFull, HuffleraftError, OtherCluster, StorageFull
from huffleraft.errors.exits import Exit
from huffleraft.errors.requests import MembersAwaited

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from huffleraft.client import OperationFailed


EXIT_CODES: dict[int, str] = {
    0: "success; for a node, a clean shutdown after SIGTERM or Ctrl-C",
    **{row.code: row.meaning for row in reversed(Exit)},  # the first row of each code
    30: "the cluster has no leader, no quorum responds, or full or stalled disks stop all writes",
    31: "the members of the cluster hold different states",
    32: "a node refuses a peer, or the nodes belong to more than one cluster",
    130: "stopped immediately by a second Ctrl-C (143: SIGTERM), or when stuck for 15 s",
}


KV_EXIT_CODES: dict[int, str] = {
    0: "success",
    1: "no such key (get), the comparison failed (cas, transact), or the wait timed out (lock)",
    2: "usage error: an option, endpoint, key or value is missing or invalid",
    3: "the operation failed, and definitely had no effect",
    4: "the outcome is unknown: the operation may or may not have taken effect",
    130: "stopped by Ctrl-C; a write may or may not have taken effect",
}
"""The exit codes of `kv`.

They let a script distinguish a missing key from an unavailable cluster.
"""


LOCK_EXIT_CODES: dict[int, str] = {
    0: "the command succeeded (if it fails, `kv lock` exits with the command's code)",
    1: "the wait for the lock timed out, and the command did not run",
    2: "usage error: an option or the key is invalid, or the command cannot be started",
    3: "the lock could not be acquired, and the command did not run",
    4: "the lock was lost while the command ran, or it is unknown whether it was acquired",
    69: EXIT_CODES[69],
    130: "stopped by Ctrl-C (143: by SIGTERM, 129: by SIGHUP, 131: by SIGQUIT)",
}
"""The exit codes of `kv lock`."""


MEMBER_EXIT_CODES: dict[int, str] = {
    0: "success",
    1: "the cluster refused the request; the error message gives the reason",
    2: "usage error: an option, endpoint, id or address is missing or malformed",
    3: "the operation could not be completed in time, and had no effect",
    4: "the operation is unfinished or its outcome is unknown; it is safe to retry",
    16: "members cannot connect to an address of this kind, such as 0.0.0.0",
    130: "stopped by Ctrl-C; the operation may or may not have taken effect",
}
"""The exit codes of the `cluster` commands other than `status` and `verify`."""


VERIFY_EXIT_CODES: dict[int, str] = {
    0: "all members were compared, and hold the same state",
    1: "members hold different states",
    2: "usage error: an option or endpoint is missing or malformed",
    3: "some members could not be compared, or none has applied an entry; no difference was found",
    16: "the endpoints belong to several clusters",
    130: "stopped by Ctrl-C",
}
"""The exit codes of `cluster verify`."""


SPEC_EXIT_CODES: dict[int, str] = {
    0: "all checks passed",
    1: "a check failed; the output gives the details",
    2: "usage error: a missing or malformed option, or an unknown model or mutant",
    3: "no verdict: the input cannot be judged, TLC failed or was stopped, or Java is missing",
    130: "stopped by Ctrl-C (143: by SIGTERM)",
}
"""The exit codes of the `spec` commands."""


def selected(*codes: int) -> Mapping[int, str]:
    """Return the entries of `EXIT_CODES` whose keys are in *codes*."""
    return {code: EXIT_CODES[code] for code in codes}


def find_expected_error(error: BaseException) -> HuffleraftError | None:
    """Return the HuffleraftError in *error*, or None if *error* is unexpected.

    *error* is a single exception or an exception group. If a group holds only HuffleraftErrors,
    return the first one. If it holds any other exception, return None, so that the traceback of a
    bug is never hidden.
    """
    leaves = list(_leaves(error))
    expected = [leaf for leaf in leaves if isinstance(leaf, HuffleraftError)]
    return expected[0] if expected and len(expected) == len(leaves) else None


def _leaves(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for one in error.exceptions:
            yield from _leaves(one)
    else:
        yield error


def fail(code: int, message: str) -> NoReturn:
    """Print *message* to standard error and exit with *code*."""
    print(f"huffleraft: {message}", file=sys.stderr)
    sys.exit(code)


@contextmanager
def exit_on_sigterm() -> Iterator[None]:
    """Turn SIGTERM into SystemExit within the block, so that cleanup code runs."""
    before = signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)


_WITH_OWN_ADVICE = (
    "tls-required",
    "unknown-host",
    "transaction-refused",
    "level-too-low",
    StorageFull.code,
)


def with_advice(failed: OperationFailed, endpoints: str, *, if_unknown: str) -> str:
    """Return the message of *failed*, followed by advice on what to do.

    *if_unknown* is the advice to give if the operation may have taken effect.
    """
    if failed.code in _WITH_OWN_ADVICE:
        return str(failed)
    if failed.definite and failed.code == DiskFull.code:
        return f"{failed}; `huffleraft cluster status` shows which nodes are waiting for space"
    return f"{str(failed).rstrip('.')}; {_advice(failed, endpoints, if_unknown)}"


def _advice(failed: OperationFailed, endpoints: str, if_unknown: str) -> str:
    if failed.code == OtherCluster.code:
        return "check the cluster's data before you repeat the command"
    if not failed.definite:
        return if_unknown
    if any(one.cause == MembersAwaited.cause for one in failed.attempts):
        return "start every node of the bootstrap list; `huffleraft cluster status` names the rest"
    if failed.code == "certificate-refused":
        return "give a certificate from the cluster's CA with --tls-cert and --tls-key"
    cause = failed.attempts[-1].cause if failed.attempts else None
    if cause == "CERTIFICATE_VERIFY_FAILED":
        return "check that --tls-ca is the cluster's CA, and that the node's certificate is valid"
    if cause == "WRONG_VERSION_NUMBER":
        return "the node does not use TLS, so leave out --tls-ca and HUFFLERAFT_TLS_CA"
    if failed.code == "unreachable":
        return (
            f"start a node at {endpoints}, or point to running nodes with --endpoints or "
            "HUFFLERAFT_ENDPOINTS"
        )
    if failed.code == "change-pending":
        return "that goes on meanwhile, so repeat the command, perhaps with a longer --timeout"
    if failed.code == "member-unreachable":
        return "check that member's address and that it is running, and try again"
    if failed.code == "unauthenticated":
        return "give a token file with --token-file or HUFFLERAFT_TOKEN_FILE"
    if failed.code == "forbidden":
        return "use a token with more permissions, or see `huffleraft token --help`"
    return "check that a majority of the cluster's nodes are running, and try again"
