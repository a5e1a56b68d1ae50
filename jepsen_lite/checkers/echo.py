"""The checker of an echo service, which must return every value that it is sent."""

from collections.abc import Mapping
from typing import Final

from jepsen_lite.checkers.availability import describe_failure
from jepsen_lite.checkers.evidence import (
    conclude,
    finding,
    identity,
    is_ok,
    mention,
    named,
    result_of,
)
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.verdict import Check
from jepsen_lite.support.values import counted, show

ERROR_RESPONSE: Final = "the node responded with "
"""The start of the error that a run records if a node responds to an echo with an error."""


def check(history: History) -> Check:
    """Check that every `echo` succeeded, and returned the value of its invocation.

    In a run, a fault may explain a missing response, so only an error response counts here. The
    run's check `availability` covers the rest.
    """
    requests = named(history, "echo")
    echoes = list(filter(is_ok, requests))
    wrong = [one for one in echoes if identity(_echoed(one)) != identity(one.invoke.value)]
    failed = list(filter(_has_failed, requests))
    findings = []
    if wrong:
        message = f"{counted(len(wrong), 'echo', 'echoes')} returned a different value."
        first = wrong[0]
        got = f"{mention(first)} sent {show(first.invoke.value)} and got {show(_echoed(first))}."
        findings.append(finding("unexpected", message, wrong[:1], got, instances=wrong))
    if failed:
        message = f"{len(failed):,} of {counted(len(requests), 'echo', 'echoes')} did not succeed."
        example = describe_failure(failed[0])
        findings.append(finding("unavailable", message, failed[:1], example, instances=failed))
    passed = f"{counted(len(echoes), 'echo', 'echoes')} returned the value that was sent."
    if len(echoes) < len(requests):
        passed += f" {len(requests) - len(echoes):,} more got no response."
    return conclude(
        "echo",
        history.operations,
        findings,
        passed=passed,
        details={"acknowledged_count": len(echoes), "unexpected_count": len(wrong)},
    )


def _is_from_run(echo: Operation) -> bool:
    return "node" in echo.invoke.extra


def _echoed(echo: Operation) -> object:
    """Return the value that came back. Maelstrom records the whole body of the response."""
    result = result_of(echo)
    if not isinstance(result, Mapping) or _is_from_run(echo) or result == echo.invoke.value:
        return result
    return result.get("echo") if result.get("type") == "echo_ok" else result


def _has_failed(echo: Operation) -> bool:
    if echo.completion is None or is_ok(echo):
        return False
    return not _is_from_run(echo) or (echo.completion.error or "").startswith(ERROR_RESPONSE)
