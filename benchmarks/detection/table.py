"""Turn the results into a Markdown table, and compare them with the aim."""

from collections.abc import Sequence
from statistics import median

from benchmarks.detection.cases import CASES, CONTROLS, Case
from benchmarks.detection.runner import Result

AIM_PERCENT = 90
THOROUGH_AIM_PERCENT = 95
AIM_SECONDS = 45

_TRUE, _FALSE, _UNKNOWN = 0, 1, 2


def is_caught(result: Result) -> bool:
    """Return whether the verdict was false, or unknown for a bug that only harms availability."""
    is_outage = result.case.availability_only and result.exit_code == _UNKNOWN
    return result.exit_code == _FALSE or is_outage


def meets_aim(results: Sequence[Result]) -> bool:
    """Return whether enough bugs were caught, and every run of a correct service passed.

    With `--thorough`, all bugs count, and so does the time to a finding. Without it, only the Raft
    service's bugs count, because some of the others need another workload or fault.
    """
    caught, counted = _score([r for r in results if r.case.thorough or r.case.service == "raft"])
    special, needed = _score(results, special=True)
    passes = all(one.exit_code == _TRUE for one in results if one.case.bug is None)
    times = _times_to_finding([one for one in results if one.case.thorough])
    is_quick = not times or median(times) < AIM_SECONDS
    aim = THOROUGH_AIM_PERCENT if any(one.case.thorough for one in results) else AIM_PERCENT
    return passes and is_quick and special == needed and 100 * caught >= aim * counted


def report(results: Sequence[Result]) -> str:
    """Return the table and the summary."""
    lines = []
    if bugs := _by_bug(results):
        lines += ["| Bug | What it does | Caught | Unknown | Median duration |", "|--|--|--|--|--|"]
        lines += [*(_row(case, runs) for case, runs in bugs.items()), ""]
    raft = [one for one in results if one.case.bug and one.case.service == "raft"]
    ordinary = [one for one in results if one.case.bug and one.case.service != "raft"]
    lines += _share("Bugs of the ordinary services", ordinary)
    lines += _share("Bugs of the Raft service", raft)
    if raft and ordinary:
        lines += _share("All bugs", results)
    caught, counted = _score(results, special=True)
    if counted:
        lines.append(f"- Bugs caught with the fault that they need: {caught} of {counted}.")
    for control in (None, *CONTROLS):
        codes = [
            one.exit_code
            for one in results
            if one.case.bug is None and (one.case if one.case.needs else None) == control
        ]
        if codes:
            how = f" with `{' '.join(control.arguments)}`" if control else ""
            lines.append(
                f"- Correct services passed {codes.count(_TRUE)} of {len(codes)} runs{how}. "
                f"False alarms: {codes.count(_FALSE)}. Unknown: {codes.count(_UNKNOWN)}."
            )
    if quick := [one.seconds for one in results if not one.case.slow_failover]:
        lines.append(f"- The longest run with quick failover took {max(quick):.0f} s.")
    for one in results:
        expected = {_TRUE, _FALSE, _UNKNOWN} if one.case.bug else {_TRUE}
        if one.exit_code not in expected:
            lines.append(f"- `{one.case.name}` with seed {one.seed} exited with {one.exit_code}.")
    return "\n".join(lines)


def _share(title: str, results: Sequence[Result]) -> list[str]:
    caught, counted = _score(results)
    if not counted:
        return []
    line = f"- {title}: {caught} of {counted} caught ({100 * caught // counted} %)."
    if times := _times_to_finding(results):
        line += f" The median time to a finding was {median(times):.0f} s."
    return [line]


def _times_to_finding(results: Sequence[Result]) -> list[float]:
    return [one.seconds for one in results if one.case.bug and one.exit_code == _FALSE]


def _by_bug(results: Sequence[Result]) -> dict[Case, list[Result]]:
    groups = ([one for one in results if one.case.name == case.name] for case in CASES)
    return {runs[0].case: runs for runs in groups if runs}


def _score(results: Sequence[Result], *, special: bool = False) -> tuple[int, int]:
    """Return how many bugs were caught in two thirds of their runs, and how many count.

    Those that count are the ones that need a *special* fault, or the ones that do not.
    """
    counted = [runs for case, runs in _by_bug(results).items() if bool(case.needs) == special]
    return sum(3 * sum(map(is_caught, runs)) >= 2 * len(runs) for runs in counted), len(counted)


def _row(case: Case, runs: Sequence[Result]) -> str:
    summary = case.summary
    if case.slow_failover:
        summary += " Failover is slow."
    if case.availability_only:
        summary += " It only harms availability, so unknown counts as caught."
    if case.needs:
        summary += f" It runs with `--faults {case.needs}`."
    caught = f"{sum(map(is_caught, runs))} of {len(runs)}"
    unknown = sum(one.exit_code == _UNKNOWN for one in runs)
    seconds = median(one.seconds for one in runs)
    return f"| `{case.name}` | {summary} | {caught} | {unknown} | {seconds:.0f} s |"
