"""The exception that `check_machine` raises, and its Hypothesis settings."""

from __future__ import annotations

from hypothesis import HealthCheck, Phase, settings


class NotConforming(AssertionError):  # noqa: N818  # our style omits the Error suffix
    """Raised when a replicated class breaks a requirement.

    The message names the requirement and says what was observed.
    """


def require(holds: bool, promise: str, seen: str) -> None:
    """Raise NotConforming unless *holds* is true.

    The message consists of *promise*, the requirement, and *seen*, the observed behavior.
    """
    if not holds:
        raise NotConforming(f"{promise}: {seen}")


def require_equal(found: object, expected: object, promise: str) -> None:
    """Raise NotConforming unless *found* equals *expected*.

    The message contains the requirement *promise* and both values.
    """
    require(found == expected, promise, f"got {found!r}, expected {expected!r}")


def check_settings(examples: int) -> settings:
    """Return Hypothesis settings that try up to *examples* examples.

    Every run tries the same examples, and only the first failure is reported.
    """
    return settings(
        max_examples=examples,
        deadline=None,
        derandomize=True,
        database=None,
        report_multiple_bugs=False,
        # The validators of an argument may refuse most of the generated values.
        suppress_health_check=[HealthCheck.filter_too_much],
        # Skip the explain phase, which takes longer than finding the failure.
        phases=[Phase.generate, Phase.shrink],
    )
