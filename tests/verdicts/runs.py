"""Inputs for jepsen-lite's tests: targets, Maelstrom nodes, programs, stored runs and replays."""

import sys
from pathlib import Path
from unittest.mock import patch

from jepsen_lite import Refused, Target, TargetError, crash_test, run_target
from jepsen_lite.campaign.results import FinishedRun
from jepsen_lite.history import EventType
from jepsen_lite.replay import Plan, TimedOperation, replay
from jepsen_lite.run_checks.record import HISTORY
from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.report.runs import event
from tests.jepsen_lite.run.toy import targets
from tests.jepsen_lite.run_checks.test_checks import CORRECT_EVENTS, check_stored_run
from tests.jepsen_lite.targets.app.folders import shop_in
from tests.verdicts.rows import FAIL, IN_PART, UNKNOWN, Cell, Inputs, jepsen_command, outcome_of


class Nothing(Target):
    pass


class Brief(targets.Toy):
    """A wait that ends too early can only make these runs unknown, as they must be anyway."""

    nodes = 1
    operation_seconds = recovery_seconds = 0.5


class Unreadable(Brief):
    class client_class(targets.Client):  # noqa: N801
        def elements(self):
            if super().elements():
                raise Refused("only an empty set can be read")
            return []


class Idle(Brief):
    class client_class(targets.Client):  # noqa: N801
        def add(self, element):
            raise Refused("read-only")


class Alone(targets.Toy):
    nodes = 1

    class client_class(targets.Client):  # noqa: N801
        def elements(self):
            return tuple(reversed(super().elements()))


def _patiently(make):
    """Return a cell whose run may go on until it has its minimum load, even on a slow machine."""

    def patient():
        with patch("jepsen_lite.run.chaos.OVERTIME_FACTOR_MAX", 1000):
            yield make()

    return Cell(patient, tier="long")


TARGETS = Inputs(
    nothing=Cell(lambda: Nothing),
    half=Cell(lambda: Unreadable, tier="long"),
    idle=Cell(lambda: Idle, tier="long"),
    unusual=_patiently(lambda: Alone),
)


def judge_target(target):
    try:
        return outcome_of(run_target(target, time_limit=0.1, seed=1))
    except (TargetError, ValueError):
        return UNKNOWN


def with_target(judge):
    return lambda target: judge(["--target", f"{__file__}:{target.__name__}"])


def _shop(mode):
    return lambda: shop_in(Path("shop"), MODE=mode)


APPLICATIONS = Inputs(
    nothing=Cell(Path),
    half=Cell(_shop("write-only"), tier="long"),
    idle=Cell(_shop("read-only"), tier="long"),
    unusual=_patiently(_shop("")),
)


def judge_application(folder):
    options = ["--resource", "/authors", "--faults", "crash", "--time-limit", "1"]
    return jepsen_command("app")([str(folder), *options])


_NODE = """\
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    if body := {{"type": "init_ok"}} if request["type"] == "init" else {}:
        body["in_reply_to"] = request["msg_id"]
        response = {{"src": message["dest"], "dest": message["src"], "body": body}}
        print(json.dumps(response), flush=True)
"""


def _node(source):
    Path("node").write_text(f"#!{sys.executable}\n{source}", "utf-8")
    Path("node").chmod(0o755)
    return ["--bin", "./node"]


MAELSTROM_NODES = Inputs(
    nothing=Cell(lambda: _node(""), tier="long"),
    half=Cell(lambda: _node(_NODE.format("None")), tier="long"),
    idle=Cell(lambda: _node(_NODE.format('{"type": "error", "code": 11}')), tier="long"),
    unusual=_patiently(lambda: _node(_NODE.format('request | {"type": "echo_ok", "more": None}'))),
).expecting(FAIL, "Maelstrom requires that every echo succeeds", "half", "idle")


def _program(run, check):
    def make():
        require_disks()
        return run, check

    return Cell(make, tier="long")


_IS_SAVED = "if read said; then grep -qx new 'a b'; fi"
PROGRAMS = Inputs(
    nothing=_program("true", "true"),
    half=_program("echo new > 'a b'; echo saved", "true"),
    idle=_program("cat /dev/null", _IS_SAVED),
    unusual=_program("echo new > 'a b'; sync 'a b' .; echo saved", _IS_SAVED),
)


def judge_program(program):
    return outcome_of(crash_test(*program, timeout=100))


def with_program(judge):
    return lambda program: judge(["--run", program[0], "--check", program[1], "--timeout", 100])


def _stored(events):
    check_stored_run(Path("a run"), events)
    return ["a run"]


def _half_of_a_run():
    _stored(CORRECT_EVENTS)
    lines = Path("a run", HISTORY).read_text("utf-8").splitlines(keepends=True)
    Path("a run", HISTORY).write_text("".join(lines[: len(lines) // 2]), "utf-8")
    return ["a run"]


_REFUSALS = [
    event(0, EventType.INVOKE, "write", "a", 1.0),
    event(0, EventType.FAIL, "write", "a", 1.1, error="no-leader"),
    event(0, EventType.INVOKE, "read", None, 6.0),
    event(0, EventType.OK, "read", None, 6.1, final=True),
]
STORED_RUNS = Inputs(
    nothing=Cell(lambda: ["."]),
    half=Cell(_half_of_a_run),
    idle=Cell(lambda: _stored(_REFUSALS)),
    unusual=Cell(lambda: _stored(CORRECT_EVENTS)),  # with a refusal and a timeout
)
RUNS_TO_SHRINK = STORED_RUNS.expecting(UNKNOWN, "it can only confirm a failure", "unusual")

_PASSED = FinishedRun(seed=1, command="", gaps=())
_UNKNOWN = FinishedRun(seed=2, command="", gaps=(), unknown={"load": "too low"})
FINISHED_RUNS = Inputs(
    nothing=Cell(list),
    half=Cell(lambda: [_PASSED, _UNKNOWN]),
    idle=Cell(lambda: [_UNKNOWN]),
    unusual=Cell(
        lambda: [FinishedRun(seed=0, command="")], IN_PART, "an old run has no record of its gaps"
    ),
)

_WRITE = TimedOperation(0.0, 1, "n1", "write", "k", "1.1")
_WRITE_ONCE = TimedOperation(0.0, 3, "n3", "write", "once/3/1", "3.1")
_READ = TimedOperation(1.0, 2, "n2", "read", "k")
STEPS = Inputs(
    nothing=Cell(list, tier="long"),
    half=Cell(lambda: [_WRITE], tier="long"),
    idle=Cell(lambda: [_READ], tier="long"),
    unusual=Cell(lambda: [_WRITE, _WRITE_ONCE, _READ], tier="long"),
)


def judge_steps(steps):
    return outcome_of(replay(Plan(seed=3, nodes=3, simulated=True), steps, Path().absolute()))
