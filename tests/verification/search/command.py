"""Run searches seed after seed, and print the command that repeats each failure."""

import argparse
import secrets
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import click

from jepsen_lite.support.durations import parse_duration
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from tests.bugs.known_bugs.catalogue import BUGS
from tests.verification.search.plan import COMMAND, Plan
from tests.verification.search.result import LONG_RUN
from tests.verification.search.runner import Runner
from tests.verification.search.table import SEARCHES, Search

DEFAULT_SECONDS = 60

_EXIT_CODES = """\
exit codes, with or without --bug:
    0  every search passed
    1  a check failed, or a search crashed, hung, completed no run or missed a required situation
    2  wrong usage
  130  interrupted"""


def main(arguments: Sequence[str]) -> int:
    """Run the command, and return its exit code."""
    return Runner(parse(arguments)).run()


def parse(arguments: Sequence[str]) -> Plan:
    """Return the plan for *arguments*. Exit with 2 if they are invalid."""
    parser = _parser()
    given = vars(parser.parse_intermixed_args(arguments))
    names, bug = given.pop("searches"), given.get("bug")
    for name in names:
        if name not in SEARCHES:
            parser.error(f"there is no search {name!r}; choose from {', '.join(SEARCHES)}")
    if bug is not None and bug not in {*BUGS, *PLANTED_BUGS}:
        parser.error(f"there is no bug {bug!r} in tests/bugs/known_bugs/catalogue or jepsen-lite")
    for name in names:
        if not _accepts(SEARCHES[name], bug):
            parser.error(f"{name} cannot plant {bug}; name no search to run all that can")
    searches = [one for one in SEARCHES.values() if one.name in names or not names]
    searches = [one for one in searches if _accepts(one, bug)]
    owners = {option: one for one in reversed(SEARCHES.values()) for option in one.options}
    options = {name: given.pop(name) for name in owners if name in given}
    for name in options:
        if name != "bug" and not any(name in one.options for one in searches):
            parser.error(f"--{name} is an option of the search {owners[name].name}")
    if "images" in given and names != ["power-loss"]:
        parser.error("--images limits only power-loss, so name that search alone")
    if "steps" in options:
        given["count"] = 1
    if not given.keys() & {"count", "seconds", "real_seconds", "images"}:
        given["seconds"] = DEFAULT_SECONDS
    return Plan(searches, **given, options=options)


def _accepts(search: Search, bug: str | None) -> bool:
    return bug is None or bug in (PLANTED_BUGS if search.has_own_bugs else BUGS)


def _parser() -> argparse.ArgumentParser:
    rows = "\n".join(f"  {one.name:16}{one.about}" for one in SEARCHES.values())
    parser = argparse.ArgumentParser(
        prog=COMMAND,
        usage="%(prog)s [SEARCH ...] [OPTIONS]",
        description=__doc__,
        epilog=f"searches:\n{rows}\n\n{_EXIT_CODES}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        argument_default=argparse.SUPPRESS,
    )
    number, time = {"type": _integer, "metavar": "N"}, {"type": _duration, "metavar": "TIME"}
    add = parser.add_argument
    add("searches", nargs="*", default=[], metavar="SEARCH", help="all of them by default")
    add(
        "--seed",
        type=partial(_integer, least=0),
        default=secrets.randbits(32),
        help="the first seed of each search; random by default",
    )
    add("--bug", metavar="NAME", help="plant this bug of tests/bugs/known_bugs or of jepsen-lite")
    add("--jobs", **number, help="the number of runs in parallel; 1 by default")
    add("--timeout", **time, help="fail a run that takes longer; 10m by default")
    add("--verbose", action="store_true", help="print every run")
    add("--counts", action="store_true", help="print what each search reached, even for several")

    add = parser.add_argument_group(
        "when to stop",
        f"The default is --seconds {DEFAULT_SECONDS}. Each search runs at least one seed.",
    ).add_argument
    add("--seconds", "--cpu", **time, help="after this much CPU time for each search")
    add("--count", "--runs", **number, help="after this many seeds of each search")
    add("--for", dest="real_seconds", **time, help="after this much real time in all, such as 1h")
    add("--images", **number, help="after this many disk images of power-loss")
    add("--limits", action="store_true", help="once every required limit or situation is reached")
    add(
        "--complete",
        action="store_true",
        help=f"run up to {LONG_RUN} seeds despite these limits, until each simulator has completed "
        "every kind of its work; fail if it has not",
    )
    add("--keep-going", action="store_true", help="do not stop a search at its first failure")

    add = parser.add_argument_group("options of core").add_argument
    add(
        "--judge",
        choices=("history", "invariants", "monitor", "both"),
        help="what to check; both, the default, runs all three checks",
    )
    add("--steps", action="store_true", help="run one seed, and print every step")

    add = parser.add_argument_group("options of clients").add_argument
    add(
        "--workload",
        choices=("requests", "watches", "streams", "locks", "replacement"),
        help="the only workload",
    )
    add("--faults", choices=("none", "follower", "one_node", "any"), help="the faults to inject")
    add("--duration", **time, help="how long faults last; 20s by default")

    add = parser.add_argument_group(
        "options of everything, clients, changes, edits, raises and maintenance",
        "With either of them, a failure is not shrunk.",
    ).add_argument
    add("--check", metavar="NAME", help="stop as soon as this check fails, and for no other")
    add("--logs", type=Path, metavar="FOLDER", help="keep the nodes' logs there")
    return parser


def _integer(text: str, least: int = 1) -> int:
    if not text.isdecimal() or int(text) < least:
        raise argparse.ArgumentTypeError(f"{text!r} is not an integer of at least {least}")
    return int(text)


def _duration(text: str) -> float:
    try:
        seconds = parse_duration(text)
    except click.BadParameter as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    if not seconds:
        raise argparse.ArgumentTypeError("the time must be more than zero")
    return seconds
