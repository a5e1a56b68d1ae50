"""Inputs for the checks of a user's own code: recordings, wire formats, classes, labs, scripts."""

import os
import pickle
import warnings
from pathlib import Path

from huffleraft import command, conformance, query
from huffleraft.driver import decode_message, encode_message
from huffleraft.errors import ConfigurationInvalid
from huffleraft.lab import check_stage, solution
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.compare.programs import ADAPTER, TERSE_ADAPTER, program
from tests.huffleraft.conformance.lockstep import Lockstep
from tests.lab.edits import SOURCE
from tests.verdicts.rows import FAIL, IN_PART, PASS, UNKNOWN, Cell, Inputs, assertion


def _record(**settings):
    with Lockstep(".") as cluster:
        vars(cluster).update(settings)
        cluster.run(2)
    return ["."]


def _half_of_a_recording():
    _record()
    os.truncate("c.0001.rec", Path("c.0001.rec").stat().st_size * 3 // 4)
    return ["."]


RECORDINGS = Inputs(
    nothing=Cell(lambda: ["."]),
    half=Cell(_half_of_a_recording),
    idle=Cell(lambda: _record(commands_per_turn=0)),
    unusual=Cell(lambda: _record(copies=2)),
)


def judge_recording(arguments):
    outcomes = {"conforms": PASS, "violated": FAIL, "too little to judge": UNKNOWN}
    return outcomes[conformance.check(*arguments).verdict]


def assert_recording(arguments):
    try:
        conformance.assert_conforms(*arguments)
    except AssertionError as error:
        return UNKNOWN if "Too little to judge" in str(error) else FAIL
    return PASS


_LOSES = "the check brings its own messages, and this format loses them"
WIRE_FORMATS = Inputs(
    nothing=Cell(lambda: (None, None), FAIL, _LOSES),
    half=Cell(lambda: (lambda one: encode_message(one)[:20], decode_message), FAIL, _LOSES),
    idle=Cell(lambda: (lambda _: b"", lambda _: None), FAIL, _LOSES),
    unusual=Cell(lambda: (lambda one: [pickle.dumps(one)], lambda one: pickle.loads(*one))),
)


class Empty:
    pass


class Idle:
    total: int = 0

    @command
    def add(self) -> int:
        raise NotImplementedError

    @query
    def get(self) -> int:
        return self.total


class HalfWritten(Idle):
    @command
    def clear(self) -> None:
        self.total = 0


class Stateless:
    __runs_on__ = "every-node"

    @command
    def ping(self) -> None:
        pass


CLASSES = Inputs(
    nothing=Cell(lambda: Empty),
    half=Cell(
        lambda: HalfWritten, IN_PART, "a command may rightly refuse generated arguments", "long"
    ),
    idle=Cell(lambda: Idle, tier="long"),
    unusual=Cell(lambda: Stateless, tier="long"),
)


def judge_class(kind):
    check = assertion(
        lambda _: check_machine(kind, examples=5),
        fail=NotConforming,
        unknown=(ConfigurationInvalid, ValueError),
    )
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        outcome = check(kind)
    return IN_PART if any("passed in part" in str(one.message) for one in caught) else outcome


class IdleServer(solution.Server):
    def on_timeout(self, *_):
        pass


_MUST_ELECT = "the rules of a lab require an election"
_FEW_RUNS = "one run reaches too few situations"
SERVERS = Inputs(
    nothing=Cell(lambda: (solution.Server, [])),
    half=Cell(lambda: (solution.Server, [0]), IN_PART, _FEW_RUNS),
    idle=Cell(lambda: (IdleServer, [0]), FAIL, _MUST_ELECT),
    unusual=Cell(lambda: (type("Other", (solution.Server,), {}), iter([0])), IN_PART, _FEW_RUNS),
)


def judge_server(arguments):
    server, seeds = arguments
    try:
        said = check_stage(server, 1, seeds, fail_on_gaps=True)
    except ValueError:
        return UNKNOWN
    return PASS if said is None else IN_PART if "passed in part" in said else FAIL


def _lab(source, *options):
    Path("my raft.py").write_text(source, "utf-8")
    return ["my raft.py", *options]


LABS = Inputs(
    nothing=Cell(lambda: _lab("")),
    half=Cell(lambda: _lab(SOURCE, "--runs", 1), IN_PART, _FEW_RUNS),
    idle=Cell(lambda: _lab(f"{SOURCE}\nServer.on_timeout = lambda *_: None"), FAIL, _MUST_ELECT),
    unusual=Cell(lambda: _lab(f"\ufeff{SOURCE}", "--seed", 0)),
)


def _idle_cluster():
    Path("idle.txt").write_text("# Nothing happens.\ncluster n1 n2 n3", "utf-8")
    return ["--script", "idle.txt", "--", *ADAPTER]


PORTS = Inputs(
    nothing=Cell(lambda: ["--", *program("pass")]),
    half=Cell(lambda: ["--", *program("""input(); print('{"effects": [{"ty')""")]),
    idle=Cell(_idle_cluster),
    unusual=Cell(lambda: ["--", *TERSE_ADAPTER], tier="long"),
)

SCRIPTS = Inputs(
    nothing=Cell(lambda: "# Only a comment."),
    half=Cell(lambda: "# The start is missing.\nelect n1"),
    idle=Cell(
        lambda: "# Nothing happens.\ncluster n1 n2 n3",
        PASS,
        "the result is the transcript, which shows that nothing happened",
    ),
    unusual=Cell(lambda: "\ufeff# From Windows.\r\n\r\ncluster n1\r\nshow"),
)
