"""Each skeleton builds, and its adapter lets the labs explain what a server does wrong."""

import json
import shlex
from contextlib import closing

import pytest

from huffleraft.lab.rules import NOT_WRITTEN, Rule, Stage
from huffleraft.lab.world import Action, World
from jepsen_lite import run_target
from tests.lab.languages.labs import TOOLS

pytestmark = pytest.mark.full

ON_TIMEOUT = {
    "go": "OnTimeout(timer string) {\n",
    "rust": "on_timeout(&mut self, timer: &str) {\n",
    "javascript": "onTimeout() {\n",
}


def in_each(names, **values):
    rows = [(one, *values[one]) for one in TOOLS]
    return pytest.mark.parametrize(f"language,{names}", rows, ids=list(TOOLS))


def on_timeout(language, code):
    """Return the edit that adds the line *code* to the handler of timeouts."""
    return ON_TIMEOUT[language], f"{ON_TIMEOUT[language]}{code}\n"


def sentence(explanation):
    return explanation.splitlines()[0]


@pytest.fixture
def unshrunk(monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)


@in_each(
    "gap",
    go=["resetElectionTimer() {"],
    rust=["fn reset_election_timer"],
    javascript=["resetElectionTimer() {"],
)
def test_the_skeleton_builds_without_warnings_and_points_at_its_first_gap(labs, language, gap):
    lab = labs(language).skeleton()
    built = lab.run(*lab.build().folder.build_command)  # Cargo repeats its warnings.
    explanation = lab.check(1)

    assert built.stdout + built.stderr == ""
    assert NOT_WRITTEN in sentence(explanation)
    assert f"{lab.place_of(gap, 1)}: " in explanation


@pytest.mark.parametrize("language", TOOLS)
def test_the_solution_passes(labs, language):
    explanation = labs(language).solution().check(Stage.CLIENTS, range(30))
    assert explanation is None, explanation


@in_each(
    "check,vote,debugging",
    go=["s.votedFor == 0", "s.host.Send(sender, RequestVoteResponse", 'println("tick")'],
    rust=[
        "self.saved.voted_for.unwrap_or(sender) == sender",
        "self.host.send(sender, vote)",
        'eprintln!("tick");',
    ],
    javascript=[
        "(this.votedFor ?? sender) === sender",
        'this.send(sender, "RequestVoteResponse"',
        'console.error("tick");',
    ],
)
def test_a_failure_quotes_the_line_shows_prints_and_repeats(labs, language, check, vote, debugging):
    lab = labs(language).solution(check, "true", *on_timeout(language, debugging))

    first = lab.run("huffleraft", "lab", "run", "--jobs", "1")
    again = lab.run(*shlex.split(first.stdout.rpartition("Repeat: ")[2]))

    assert first.returncode == 1
    assert Rule.ONE_VOTE.statement in first.stdout
    assert f"{lab.place_of(vote)}: {vote}" in first.stdout
    assert "tick" in first.stdout
    assert "adapter" not in first.stdout
    assert again.stdout == first.stdout


def test_ranging_over_a_go_map_does_not_change_a_failure(labs):
    lab = labs("go").solution("s.commit(min(m.LeaderCommit, matched))", "s.commit(matched)")
    (explanation,) = {lab.check(Stage.COMMITMENT) for _ in range(3)}
    assert "The rule: " in explanation


@pytest.mark.parametrize(
    "language,code,expected",
    [
        ("go", "_ = s.log[7]", "index out of range [7]"),
        ("go", 'for { s.host.CancelTimer("x") }', "endless loop"),
        ("go", "s.OnTimeout(timer) // again", "stack overflow"),
        ("go", "go func() { s.persist(); select {} }()", "must not use goroutines"),
        ("go", "s.host.Send(1, &RequestVote{})", "RequestVote itself, not a pointer"),
        ("go", "s.host.Send(1, Entry{})", "not among the structs in messageTypes"),
        ("rust", "self.commit_index -= 1;", "subtract with overflow"),
        ("rust", "self.saved.log[7].term = 1;", "the index is 7"),
        ("rust", 'loop { self.host.cancel_timer("x") }', "endless loop"),
        ("javascript", "this.log[7].term;", "TypeError"),
        ("javascript", 'for (;;) this.host.cancelTimer("x");', "endless loop"),
        ("javascript", "setTimeout(() => this.persist(), 9);", "use host.setTimer"),
        ("javascript", "(async () => {})();", "must not use async"),
        ("javascript", 'this.send(1, "Vote");', "a type that messages.js lists, not 'Vote'"),
        ("javascript", "this.host.save({ term: 1 });", "Saved has no field term"),
        ("javascript", "this.host.save({ votedFor: this.vote });", "not undefined"),
        ("javascript", "this.host.save({ log: [{ term: NaN }] });", "Saved.log[0].term must"),
        ("javascript", "this.host.restore({ sessions: new Map() });", "plain object, not Map"),
        ("javascript", "this.host.restore({ sessions: { a: new Set() } });", "not Set"),
    ],
)
def test_a_faulty_line_is_named_and_quoted(labs, unshrunk, language, code, expected):
    lab = labs(language).solution(*on_timeout(language, code))
    explanation = lab.check(1)

    assert expected in sentence(explanation)
    assert f"{lab.place_of(code)}: {code}" in explanation


@pytest.mark.parametrize(
    "field,expected",
    [("seen []int", "Snapshot.seen is not exported"), ("Seen []any", "Snapshot.Seen would lose")],
)
def test_a_go_field_that_json_would_lose_is_refused(labs, field, expected):
    lab = labs("go").solution(messages=("\tSessions", f"\t{field}\n\tSessions"))
    assert expected in sentence(lab.check(1))


@in_each(
    "code",
    go=["for s.role != Leader { s.round++ }"],
    rust=["while self.majority > 0 {}"],
    javascript=["while (this.majority) {}"],
)
def test_a_hang_is_named_and_located(labs, unshrunk, language, code):
    # The loop shares the method's first line, which is all that some runtimes report.
    lab = labs(language).solution(ON_TIMEOUT[language], f"{ON_TIMEOUT[language].strip()}{code}\n")
    explanation = lab.check(1)

    assert "endless loop" in sentence(explanation)
    assert f"{lab.place_of(code)}: " in explanation


@in_each(
    "code,imports",
    go=['fmt.Println("tick")', ('import "sort"', 'import ("fmt"; "sort")')],
    rust=['print!("tick");', ()],
    javascript=['console.log("tick");', ()],
)
def test_a_print_on_stdout_is_named(labs, unshrunk, language, code, imports):
    lab = labs(language).solution(*on_timeout(language, code), *imports)
    assert "printed 'tick' on stdout" in sentence(lab.check(1))


@in_each("added", go=["Sessions"], rust=["sessions"], javascript=["sessions"])
def test_long_lines_and_any_text_survive_the_adapter(labs, language, added):
    text = "".join(map(chr, range(256))) + '\\"\\u\u2028\U0001f9a1'
    snapshot = {"last_included_index": 2**53 - 1, "last_included_term": 1, "data": text * 1000}
    snapshot[added] = {text: 3, "": 0}
    saved = {"current_term": 1, "voted_for": None, "log": [], "snapshot": snapshot}
    start = {"id": 1, "event": "start", "server": 1, "peers": [2, 3], "seed": 1, "saved": saved}
    start["a later field"] = [{"a": -1.5e30}, None]
    lines = "".join(json.dumps(start, ensure_ascii=one) + "\n" for one in (True, False))
    lab = labs(language).solution()
    folder = lab.build().folder

    done = lab.run(*folder.locate(folder.run_command), text=lines)

    assert (done.returncode, done.stderr) == (0, "")
    escaped, plain = map(json.loads, done.stdout.strip().split("\n"))
    assert escaped == plain
    assert plain["effects"][0] == {"effect": "restore", "snapshot": snapshot}


@in_each(
    "before,method",
    go=[
        "func (s *Server) OnRead(",
        "func (s *Server) OnChange(v []int) bool {s.host.UseVoters(v, s.host.InitialVoters)",
    ],
    rust=[
        "pub fn on_read(",
        (
            "pub fn on_change(&mut self, v: Vec<u64>) -> bool {"
            "self.host.use_voters(&v, &self.host.initial_voters())"
        ),
    ],
    javascript=["  onRead(", "onChange(v) {this.host.useVoters(v, this.host.initialVoters)"],
)
def test_voters_pass_through_the_adapter_in_both_directions(labs, language, before, method):
    lab = labs(language).solution(before, f"{method}; return true }}\n{before}")
    with closing(lab.build()) as program:
        world = World(program, Stage.MEMBERSHIP, 6, 0, initial_voters=2)
        world.take(Action(0, "start", 1))
        assert world.take(Action(1, "change", 1, voters=(2, 5))).is_accepted
    assert world.referee.voters.of(1) == ((2, 5), (1, 2))


def test_the_go_solution_passes_the_last_step(labs, tmp_path):
    target = f"{labs('go').solution().folder / 'target.py'}:MyRaft"
    result = run_target(target, faults="kill", time_limit=1, seed=1, runs=tmp_path)
    assert result.passed, result
