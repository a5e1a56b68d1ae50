"""`huffleraft compare` with ports that have a slip, and with programs that are not ports."""

import json
import os
import re
import shlex
from pathlib import Path

import pytest

import huffleraft.cli
from huffleraft.compare import command, port
from huffleraft.compare.runs import fixed
from huffleraft.compare.tour import Stage
from huffleraft.conformance import lines
from huffleraft.playground.api import handle
from tests.huffleraft.compare.programs import ADAPTER, adapter, program, with_slip

NO_HEARTBEAT = with_slip("election", "        ResetTimer(Timer.HEARTBEAT),\n", "")


@pytest.fixture
def compare(tmp_path, monkeypatch, capfd):
    """Return a function that runs the command, and returns its exit code and its output."""
    monkeypatch.chdir(tmp_path)

    def run(*words):
        try:
            huffleraft.cli.main(["compare", *words])
        except SystemExit as exited:
            return exited.code, "".join(capfd.readouterr())

    return run


def saved_script():
    (path,) = Path("runs/counterexamples").iterdir()
    return path.read_text("utf-8").splitlines()


def test_a_difference_is_shrunk_explained_and_repeated(compare):
    code, output = compare("--", *NO_HEARTBEAT)

    assert code == 1
    assert "one of the scripts on elections and replication" in output
    assert len(saved_script()[2:]) <= 6
    core, theirs = output.partition("The core's effects:")[2].split("The port's effects:")
    assert '"heartbeat"' in core
    assert '"heartbeat"' not in theirs.partition("First difference")[0]
    assert '.timer is "heartbeat" in the core, and "check-quorum" in the port' in output
    assert re.search(r"Server: +n1 t\d.*\nEvent: +\S", output)
    assert re.search(r"election.py: .*_become_leader", output)

    opened = json.loads(handle(json.dumps({"op": "run", "script": saved_script()})))
    assert opened["error"] is None
    assert opened["comment"] == "A port differs from the core in the last command."
    assert any("reset heartbeat" in call["effects"] for call in opened["frames"][-1]["calls"])

    repeat = shlex.split(re.search(r"(?s)To repeat it: +(.*)\nTo watch", output)[1])
    code, again = compare(*repeat[2:])
    assert code == 1
    assert again.partition("Server:")[2] == output.partition("Server:")[2]

    code, repaired = compare(*repeat[2:4], "--", *ADAPTER)
    assert code == 2
    assert "This script no longer differs" in repaired


def test_a_port_with_one_struct_for_all_effects_has_them_printed_as_the_core_does(compare):
    padded = adapter(
        "encode = adapter.encode\n"
        "def pad(value):\n"
        "    data = encode(value)\n"
        "    return {'pad': 'x' * 700, **data, 'level': 9} if isinstance(data, dict) else data\n"
        "adapter.encode = pad"
    )
    Path("script.txt").write_text("# A start.\ncluster n1", "utf-8")

    _, output = compare("--script", "script.txt", "--", *padded)

    assert '[0] {"type": "ResetTimer", "timer": "stickiness"}' in output.split("port's effects")[1]


@pytest.mark.long
def test_a_port_that_serves_stale_lease_reads_fails(compare):
    code, output = compare("--", *with_slip("reads", " and role.lease.held", ""))

    assert code == 1
    assert "one of the scripts on leases" in output
    assert '[0] {"type": "ReadReady"' in output.partition("The port's effects:")[2]
    assert "handler: read_request in reads.py" in output


@pytest.mark.long
def test_a_port_without_the_policies_passes_all_earlier_scripts_and_is_told_what_it_lacks(compare):
    rules_alone = adapter(
        "from huffleraft.core import decisions, rules\n"
        "adapter.core.step = lambda *call: rules.apply_rules(*call, decisions.Decisions())"
    )

    code, output = compare("--", *rules_alone)

    assert code == 1
    assert "one of the scripts on the policies" in output
    assert "The policies decide this step" in output
    assert "policies/batching.py: budget" in output


@pytest.mark.long
def test_a_port_whose_candidates_all_override_stickiness_fails(compare):
    slip = with_slip("election", "transfer: bool = False", "transfer: bool = True")

    code, output = compare("--", *slip)

    assert code == 1
    assert ".leadership_transfer is false in the core, and true in the port" in output


@pytest.mark.long
def test_a_crash_after_the_first_answer_is_a_difference(compare):
    code, output = compare("--", *with_slip("election", "    log = server.log\n", "    1 / 0\n"))

    assert code == 1
    assert re.search(r"exited with code 1 at a request of \d+ bytes", output)
    assert "ZeroDivisionError" in output
    assert len(saved_script()[2:]) <= 6


@pytest.mark.long
def test_a_difference_that_a_new_process_does_not_repeat_is_reported_as_such(compare):
    tires = adapter(
        "import itertools; steps, step = itertools.count(), adapter.core.step\n"
        "adapter.core.step = lambda *call: step(*call) if next(steps) < 300 else (call[0], ())"
    )

    code, output = compare("--", *tires)

    assert code == 1
    assert "A new process did not differ" in output


@pytest.mark.long
def test_a_run_in_which_the_core_raises_is_counted(compare, monkeypatch):
    runs = [("a run", fixed(["cluster n1", "elect n1"]))] * 2
    monkeypatch.setattr(command, "stages", lambda: [Stage("two runs", runs)])
    monkeypatch.setattr("huffleraft.scripts.cluster.step", lambda *_: int("no"))

    _, output = compare("--", *ADAPTER)

    assert "2 runs ended early, because the core raised an exception." in output


@pytest.mark.parametrize(
    "words, complaint",
    [
        (program("import sys; sys.exit('no license')"), "code 1 before its first answer"),
        (program("print('Listening...'); input()"), "printed 'Listening...'; expected"),
        (program("print(input())"), """printed '{"type": "Start\""""),
        (["no-such-port"], "'no-such-port' is not an executable file"),
    ],
)
def test_a_program_that_is_not_a_port_gets_no_verdict(compare, words, complaint):
    code, output = compare("--", *words)

    assert code == 2
    assert complaint in output.partition("No verdict:")[2]


@pytest.mark.long
def test_a_program_that_hangs_gets_no_verdict_and_is_killed(compare, monkeypatch):
    ask = port.Port.ask

    def impatient_after_the_first_answer(self, request):
        effects = ask(self, request)
        monkeypatch.setattr(port, "ANSWER_SECONDS", 0.3)
        return effects

    monkeypatch.setattr(port.Port, "ask", impatient_after_the_first_answer)
    hangs = adapter(
        "import os, threading; print('pid', os.getpid(), file=sys.stderr)\n"
        "adapter.core.step = lambda *_: threading.Event().wait()"
    )

    code, output = compare("--", *hangs)

    assert code == 2
    assert "did not answer within 0.3 s" in output
    assert saved_script()[2].startswith("cluster")
    with pytest.raises(ProcessLookupError):
        os.kill(int(re.search(r"pid (\d+)", output)[1]), 0)


@pytest.mark.parametrize(
    "text, complaint",
    [
        (None, "cannot read script.txt: No such file"),
        (b"cluster n1", "cannot read script.txt: a script must begin with a comment"),
        (b"# \xff\ncluster n1", "cannot read script.txt: line 1: the byte 0xFF"),
        (b"# A typo.\ncluster n1\nelekt n1", "`elekt n1` is impossible"),
    ],
)
def test_a_bad_script_gets_no_verdict(compare, text, complaint):
    if text:
        Path("script.txt").write_bytes(text)

    code, output = compare("--script", "script.txt", "--", *ADAPTER)

    assert code == 2
    assert complaint in output


def test_the_schema_is_printed_and_a_program_is_otherwise_required(compare):
    code, output = compare("--schema")
    assert (code, json.loads(output)) == (0, lines.schema())

    code, output = compare()
    assert code == 2
    assert "name your program" in output


def test_the_example_adapter_has_under_100_lines():
    assert len(Path(ADAPTER[1]).read_text("utf-8").splitlines()) < 100
