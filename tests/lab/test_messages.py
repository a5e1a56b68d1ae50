"""What a learner is told."""

import io
import random
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from huffleraft.lab import check_stage, solution
from huffleraft.lab.files import TEMPLATE, load_server, write_lab
from huffleraft.lab.rules import Rule, Stage
from huffleraft.lab.watchdog import Endless, watching
from tests.lab.edits import SOURCE, edited, mistaken, server_from, with_clients, with_membership
from tests.lab.mistakes import MISTAKES
from tests.lab.variants import CLIENT_VARIANTS, MEMBERSHIP_VARIANTS, VARIANTS
from tests.project.test_docs import headings

BOOK = Path(__file__).parents[2] / "docs" / "book"
COUNT_VOTE = "            self.votes.add(sender)\n"


def explain(replacements, folder, stage=1):
    source = edited(replacements)
    return check_stage(server_from(source, folder), stage), source.splitlines()


def quoted_lines(explanation):
    return re.findall(r"raft\.py:(\d+): (.*)", explanation)


def huffleraft(*arguments, cwd, **options):
    command = [sys.executable, "-m", "huffleraft", *arguments]
    return subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False, **options)


def test_the_solution_is_short_and_passes_the_first_runs(capsys):
    assert len(SOURCE.splitlines()) <= 320
    state = random.getstate()
    assert check_stage(solution.Server, Stage.SNAPSHOTS, range(6)) is None
    assert random.getstate() == state
    assert capsys.readouterr().out == ""


def test_every_edit_still_fits_the_solution():
    for replacements in VARIANTS.values():
        assert edited(replacements) != SOURCE
    for replacements in CLIENT_VARIANTS.values():
        assert edited(replacements, with_clients()) != with_clients()
    for replacements in MEMBERSHIP_VARIANTS.values():
        assert edited(replacements, with_membership()) != with_membership()
    for mistake in MISTAKES.values():
        assert mistaken(mistake) not in {SOURCE, with_clients(), with_membership()}
    assert len(MISTAKES) >= 20


def test_every_rule_is_broken_by_a_mistake_and_has_its_section():
    # Only a program can break the protocol. test_programs.py does that.
    assert {one[1] for one in MISTAKES.values()} - {None} == set(Rule) - {Rule.PROTOCOL}
    for rule in Rule:
        page, _, anchor = rule.link.partition("#")
        assert anchor in headings(BOOK / f"{page}.md"), rule


def test_the_failure_in_the_book_is_real(tmp_path, monkeypatch):
    # The diagram is drawn in ASCII if standard output cannot encode its lines.
    monkeypatch.setattr(sys, "__stdout__", io.TextIOWrapper(io.BytesIO(), "utf-8"))
    explanation, _ = explain(MISTAKES["votes-before-it-saves"][2:], tmp_path, stage=4)
    [shown] = re.findall(r"```text\n(.*?)```", (BOOK / "labs.md").read_text("utf-8"), re.DOTALL)
    assert explanation.startswith(shown)
    assert "self.host.send(" in quoted_lines(explanation)[-1][1]
    assert "Read: huffleraft lab book 07-disks#the-rule" in explanation


def test_the_skeleton_points_at_what_to_write_first():
    explanation = check_stage(load_server(TEMPLATE / "python"), 1)
    assert "not written yet" in explanation
    assert quoted_lines(explanation)[0][1] == "self.reset_election_timer()"


@pytest.mark.parametrize(
    "line, sentence",
    [
        ("self.log[7]", "raised IndexError: list index out of range"),
        ("raise SystemExit(0)", "raised SystemExit"),
        ("self.host.send(self.host.id, response)", "but not to"),
        ("self.host.set_timer('election', 0.15)", "at least 1 millisecond"),
        ("RequestVote(1, 1, None, 0)", "RequestVote.last_log_index must be int, not None"),
        ("__import__('time').sleep(0.05)", "must not sleep"),
        ("self.on_vote(sender, response)", "RecursionError"),
    ],
)
def test_an_exception_is_reported_with_its_line(line, sentence, tmp_path):
    explanation, lines = explain((COUNT_VOTE, f"            {line}\n"), tmp_path)
    number, text = quoted_lines(explanation)[-1]
    assert sentence in explanation.splitlines()[0]
    assert sentence == "RecursionError" or text == line == lines[int(number) - 1].strip()


@pytest.mark.full
@pytest.mark.parametrize(
    "body",
    [
        "self.last_index()",
        "self.host.send(sender, response)",
        "__import__('select').select([], [], [], 0.01)",
        "__import__('threading').Event().wait()",
        "try: self.last_index()\n                except Exception: pass",
    ],
)
def test_an_endless_loop_is_reported_with_its_line(body, tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.watchdog.CALL_SECONDS", 0.8)
    loop = f"            while sender:\n                {body}\n"
    explanation, _ = explain((COUNT_VOTE, loop), tmp_path)
    assert "endless loop" in explanation.splitlines()[0]
    # On a busy machine, the watchdog is faster than the line count, and stops at any of the lines.
    assert {text for _, text in quoted_lines(explanation)} & set(map(str.strip, loop.splitlines()))


def test_an_interruption_that_hits_a_finalizer_is_repeated_without_a_warning(monkeypatch):
    class Slow:
        def __del__(self):
            spin()

    def spin():
        while True:
            pass

    def call():
        Slow()
        spin()

    monkeypatch.setattr("huffleraft.lab.watchdog.CALL_SECONDS", 0.1)
    unraisable = []
    monkeypatch.setattr(sys, "unraisablehook", unraisable.append)
    with pytest.raises(Endless), watching(lambda: call):
        call()
    assert unraisable == []


def test_what_a_server_prints_appears_only_in_the_diagram(tmp_path, capsys):
    replacements = (COUNT_VOTE, "            print('a vote from', sender)\n            1 / 0\n")
    explanation, _ = explain(replacements, tmp_path)
    assert len(re.findall(r"prints: a vote from \d", explanation)) == 1
    assert capsys.readouterr().out == ""


def test_a_class_attribute_that_all_servers_share_is_pointed_out(tmp_path):
    replacements = (
        "        self.votes: set[int] = set()\n",
        "",
        "votes = {self.host.id}",
        "votes.add(self.host.id)",
    )
    explanation, _ = explain(
        (*replacements, "    def __init__(", "    votes = set()\n\n    def __init__("), tmp_path
    )
    assert "All servers share votes" in explanation


def test_a_failure_that_cannot_be_repeated_says_so(tmp_path):
    replacements = (COUNT_VOTE, "            ONCE.pop() / 0 if ONCE else self.votes.add(sender)\n")
    explanation, _ = explain(
        (*replacements, "HEARTBEAT_MS = 50", "HEARTBEAT_MS, ONCE = 50, [1]"), tmp_path
    )
    assert "had another result" in explanation


@pytest.mark.long
def test_a_breakpoint_gives_a_prompt(tmp_path):
    (tmp_path / "raft.py").write_text(
        edited((COUNT_VOTE, f"            breakpoint()\n{COUNT_VOTE}"))
    )
    typed = "p self.majority + 40\n" + "c\n" * 20
    done = huffleraft("lab", "run", "--stage", "1", "--seed", "0", cwd=tmp_path, input=typed)
    assert "(Pdb) 42" in done.stdout
    assert done.returncode == 0


def test_a_new_lab_overwrites_nothing(tmp_path):
    (tmp_path / "target.py").write_text("mine")
    with pytest.raises(FileExistsError):
        write_lab(tmp_path)
    assert [(one.name, one.read_text()) for one in tmp_path.iterdir()] == [("target.py", "mine")]


@pytest.mark.long
def test_the_printed_command_repeats_the_failure_of_pytest(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")  # pytest prints more there, and we want one explanation.
    assert huffleraft("lab", "new", "my lab", cwd=tmp_path).returncode == 0
    assert huffleraft("lab", "new", "my lab", cwd=tmp_path).returncode == 2
    folder = tmp_path / "my lab"
    (folder / "raft.py").write_text(edited(MISTAKES["heartbeat-clears-the-vote"][2:]))
    command = [sys.executable, "-m", "pytest"]
    tested = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert " 1 failed in " in tested.stdout, tested.stdout
    [repeat] = re.findall(r"^Repeat: huffleraft (.*)", tested.stdout, re.MULTILINE)
    repeated = huffleraft(*shlex.split(repeat), cwd=folder)
    assert repeated.returncode == 1
    assert repeated.stdout.partition("\n\n")[2] in tested.stdout
