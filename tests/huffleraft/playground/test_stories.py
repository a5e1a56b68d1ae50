"""Every bug story ends in damage with its bug and in none without, and every puzzle can be solved.

`pytest tests/huffleraft/playground/test_stories.py -m "" --rewrite` records the output of the
stories again.
"""

import pytest

from huffleraft.playground import frames, stories
from huffleraft.playground.bugs import BUGS, switched_on
from huffleraft.playground.run import Run
from huffleraft.scripts import run_script
from tests.huffleraft.playground.walks import call, lines

STORIES = stories.load()
FILES = sorted(stories.FOLDER.glob("*.txt"))
PUZZLES = [story.id for story in STORIES.values() if story.kind == "puzzle"]

DAMAGE = {
    "two-votes": "Term 2 has had two leaders",
    "vote-counted-twice": "Term 2 has had two leaders",
    "forgotten-vote": "Term 2 has had two leaders",
    "no-consistency-check": "n3 has applied entry 2:2",
    "eager-truncation": "that write is lost",
    "stale-candidate": "that write is lost",
    "figure-8": "Entry 2:2 was committed, and n3 has overwritten it",
    "follower-overcommit": "n3 has applied entry 3:2",
    "early-ack": "that write is lost",
    "leader-counts-itself": "n2 has applied entry 3:2",
    "disruptive-server": "has deposed it",
    "false-rejection": "was refused, and that write is committed",
    "stale-read": "A read at n1",
    "new-leader-read": "A read at n2",
    "late-rejection": "A read at n1",
    "old-snapshot": "that write is lost",
    "joint-one-majority": "that write is lost",
    "two-changes": "that write is lost",
}
"""The damage that each story promises."""


def run(script, bug, story=None):
    return call("run", script, bug=bug, story=story)


def last_frame(name, bug):
    """Run a story to its end. Unlike `run`, this does not spend time on the other frames."""
    with switched_on(bug):
        state = Run(bug)
        for line in STORIES[name].script:
            list(state.play(line))
        return frames.frame(state)


def test_every_bug_has_a_story_and_at_least_five_have_a_puzzle():
    assert {story.bug for story in STORIES.values() if story.kind == "bug"} == set(BUGS)
    assert len({STORIES[name].bug for name in PUZZLES}) >= 5


def test_every_bug_story_has_its_damage_checked():
    names = {path.stem for path in FILES if STORIES[path.stem].kind == "bug"}
    assert names == set(DAMAGE)


@pytest.mark.long
@pytest.mark.parametrize("name", DAMAGE)
def test_a_story_ends_in_damage_with_its_bug(name):
    assert DAMAGE[name] in " ".join(last_frame(name, STORIES[name].bug)["damage"])


@pytest.mark.long
@pytest.mark.parametrize("name", [*DAMAGE, "welcome"])
def test_a_story_runs_to_its_end_and_is_clean_without_a_bug(name):
    frame = last_frame(name, None)
    assert frame["caption"]
    assert not frame["damage"]
    assert [one["name"] for one in frame["invariants"] if not one["holds"]] == []


@pytest.mark.long
@pytest.mark.parametrize("bug, states", [("E20b", ["refused", "unknown"]), (None, ["ok", "ok"])])
def test_a_disruptive_server_makes_writes_fail_only_with_the_bug(bug, states):
    requests = last_frame("disruptive-server", bug)["requests"]
    assert sorted(request["state"] for request in requests) == states


@pytest.mark.long
@pytest.mark.parametrize("bug", sorted(set(BUGS) - {STORIES[path.stem].bug for path in FILES}))
def test_a_bug_that_has_only_a_lesson_changes_how_that_lesson_ends(bug):
    name = next(story.id for story in STORIES.values() if story.bug == bug)
    broken, correct = last_frame(name, bug), last_frame(name, None)
    assert broken["damage"]
    assert not correct["damage"]
    roles = [[server["role"] for server in frame["servers"]] for frame in (broken, correct)]
    assert roles[0] != roles[1]


@pytest.mark.long
def test_the_playground_opens_with_five_servers_that_survive_a_crash():
    assert next(iter(STORIES)) == "welcome"
    frame = last_frame("welcome", None)
    assert [request["state"] for request in frame["requests"]] == ["ok", "ok"]
    assert [(server["term"], server["applied"]) for server in frame["servers"]] == [(3, 5)] * 5


@pytest.mark.long
@pytest.mark.parametrize("name", PUZZLES)
def test_a_puzzle_is_solved_by_the_last_of_its_moves_and_all_are_on_offer(name):
    puzzle = STORIES[name]
    assert puzzle.hint
    response = run(puzzle.script + puzzle.solution, puzzle.bug, name)
    assert response["error"] is None
    moves = [line for line in puzzle.solution if not line.startswith("#")]
    *before, solved = response["frames"][-len(moves) - 1 :]
    for frame, move in zip(before, moves, strict=True):
        assert not frame["lost_committed"]
        assert move in [offered["command"] for offered in frame["moves"]]
    assert solved["solved"]


@pytest.mark.long
@pytest.mark.parametrize(
    "name, played, bug, why",
    [
        ("puzzle-stale-candidate", "stale-candidate", "E04b", "changed the puzzle's setup"),
        ("puzzle-longest-log", "puzzle-longest-log", "E04b", "not the puzzle's own bug"),
    ],
    ids=["setup", "bug"],
)
def test_a_puzzle_is_not_solved_with_another_setup_or_another_bug(name, played, bug, why):
    last = run(STORIES[played].script + STORIES[played].solution, bug, name)["frames"][-1]
    assert f"Entry {STORIES[name].goal_entry} was committed" in " ".join(last["damage"])
    assert last["lost_committed"]
    assert not last["solved"]
    assert why in last["near_miss"]


@pytest.mark.long
def test_a_puzzle_is_not_solved_by_losing_another_entry():
    puzzle = STORIES["puzzle-stale-candidate"]
    moves = "expire n1 heartbeat; stabilize; propose n1; deliver n1 -> n2; deliver n2 -> n1; drop"
    script = [*puzzle.script, *lines(moves), *puzzle.solution]
    last = run(script, puzzle.bug, puzzle.id)["frames"][-1]
    assert "Entry 4:2 was committed" in last["damage"][0]
    assert last["lost_committed"]
    assert not last["solved"]
    assert "the goal is 3:2, not 4:2" in last["near_miss"]


@pytest.mark.long
@pytest.mark.parametrize("name", PUZZLES)
def test_the_solution_of_a_puzzle_does_no_damage_without_the_bug(name):
    puzzle = STORIES[name]
    response = run(puzzle.script + puzzle.solution, None)
    # A move of the solution may be impossible, because the correct core never sent that message.
    assert response["error"] is None or response["error"]["line"] > len(puzzle.script)
    assert not response["frames"][-1]["lost_committed"]
    assert not response["frames"][-1]["damage"]


@pytest.mark.long
@pytest.mark.parametrize("path", [p for p in FILES if p.stem not in PUZZLES], ids=lambda p: p.stem)
def test_a_story_records_what_the_correct_core_does(path, request):
    output = run_script(path.read_text("utf-8"))  # This also checks every invariant of the core.
    if request.config.getoption("--rewrite"):
        path.write_text(output, "utf-8")
    assert output == path.read_text("utf-8")


PUZZLE = """\
# Title: A title
# Bug: C01
# Goal: A goal on
#   two lines.
# Hint: A hint.
# A summary: on
# two lines.

cluster n1
# A caption.
show
---
output

# Solution
crash n1
"""


def test_a_story_is_split_into_its_fields():
    assert stories.parse("name", PUZZLE) == stories.Story(
        id="name",
        title="A title",
        summary="A summary: on two lines.",
        kind="puzzle",
        bug="C01",
        goal="A goal on two lines.",
        hint="A hint.",
        script=("cluster n1", "# A caption.", "show"),
        solution=("crash n1",),
    )


@pytest.mark.parametrize(
    "old, new, message",
    [
        ("# Title:", "#", "must begin with a line '# Title"),
        ("C01", "C99", "names the bug 'C99'"),
        ("# Solution", "#", "or neither"),
        ("# Goal:", "#", "or neither"),
    ],
)
def test_an_invalid_story_is_refused(old, new, message):
    with pytest.raises(ValueError, match=message):
        stories.parse("name", PUZZLE.replace(old, new))
