"""A caption describes the run that is shown, whichever bug is switched on."""

import re
from contextlib import suppress

import pytest

from huffleraft.playground import captions, stories
from huffleraft.playground.bugs import BUGS, switched_on
from huffleraft.playground.run import Run
from huffleraft.playground.script import Script
from huffleraft.scripts import ScriptError
from tests.huffleraft.playground.walks import call, frames_of, lines

STORIES = stories.load()
ABOUT_A_BUG = [story.id for story in STORIES.values() if story.bug]
CAPTIONED = lines(
    "cluster n1 n2 n3; # Both.; # With the bug: On.; # Without the bug: Off.; show; "
    "# A campaign.; campaign n1; # The end.; show"
)
CLAIMS_DAMAGE = re.compile(
    r"committed entry is lost|and (it|the write) is gone|the committed write|has two leaders"
    r"|without the committed entry|where the committed entry should be|data is wrong|two clusters"
    r"|it pays twice|from before its write|did not see its own write|cluster has lost"
    r"|accepts no writes until|its client keeps waiting|has had to step down"
)


def test_a_caption_shows_only_the_parts_for_its_run():
    comments = ["# Both.", "# With the bug: Lost:", "# 2:2.", "# Without the bug: Safe."]
    assert captions.caption(comments, with_bug=True) == "Both. Lost: 2:2."
    assert captions.caption(comments, with_bug=False) == "Both. Safe."
    assert captions.caption(comments[1:3], with_bug=False) is None


@pytest.mark.parametrize(
    "named, bug, expected",
    [
        ("E20b", "E20b", ["Both. On.", "A campaign.", "The end."]),
        ("E20b", None, ["Both. Off.", "A campaign.", "The end."]),
        ("E20b", "C01", ["Both. Off.", "A campaign.", "The end."]),
        ("C01", "E20b", ["Both. Off.", captions.OUTDATED, None]),
        (None, "E20b", ["Both.", "A campaign.", "The end."]),
    ],
    ids=["its-bug", "no-bug", "another-that-is-idle", "another-that-acts", "no-bug-is-named"],
)
def test_the_captions_with_the_bug_are_shown_only_with_the_bug_of_the_script(named, bug, expected):
    head = [f"# Bug: {named}", ""] if named else []
    frames = frames_of([*head, *CAPTIONED], bug)

    assert [frame["caption"] for frame in frames[1:]] == expected
    assert [frame["bug_acted"] for frame in frames[1:]] == [False, bug == "E20b", False]


def captions_of(story, script):
    """Return the commands of the frames of *script*, an edit of *story*, and their captions."""
    script, run, found = Script.read(script, story), Run(story.bug), []
    with switched_on(story.bug), suppress(ScriptError):
        for line in script.lines:
            found += [(run.action.command, script.caption(run)) for _ in run.play(line)]
    return found


@pytest.mark.parametrize("change", [[], ["wait 1"]], ids=["deleted", "replaced"])
@pytest.mark.parametrize("name", ["four-events", pytest.param("figure-8", marks=pytest.mark.long)])
def test_the_captions_of_a_story_end_where_an_edit_changes_its_run(name, change):
    story = STORIES[name]
    told = captions_of(story, list(story.script))
    for place in (place for place, line in enumerate(story.script) if place and line[0] != "#"):
        edited = captions_of(story, [*story.script[:place], *change, *story.script[place + 1 :]])
        has_left = False
        for (command, caption), (its_command, its_caption) in zip(edited, told, strict=False):
            if has_left:
                assert caption is None, place
            elif has_left := command != its_command:
                assert caption == captions.EDITED, place
            else:
                assert caption in (its_caption, None), place


def test_the_reader_s_own_captions_are_shown_in_an_edited_story():
    story = STORIES["four-events"]
    script = [*story.script, "wait 1", "# Mine.", "wait 1"]
    assert captions_of(story, script)[-2:] == [("wait 1", captions.EDITED), ("wait 1", "Mine.")]


def test_a_move_in_a_puzzle_ends_the_captions_only_if_the_solution_was_shown():
    puzzle = STORIES["puzzle-stale-candidate"]
    assert captions_of(puzzle, [*puzzle.script, "wait 1"])[-1][1] is None
    edited = [*puzzle.script, *puzzle.solution[:2], "wait 1", *puzzle.solution[2:]]
    after = [caption for _, caption in captions_of(puzzle, edited)][-6:]
    assert after == [captions.EDITED, *[None] * 5]


def test_only_the_steps_of_a_story_before_its_first_caption_are_its_setup():
    story = STORIES["one-write"]
    opening = [line.startswith("#") for line in story.script].index(True)
    script = [*story.script[:opening], "slow n2"]

    *setup, move = call("run", script, story=story.id)["frames"]

    assert len(setup) > opening
    assert all(frame["setup"] for frame in setup)
    assert not move["setup"]


@pytest.mark.long
@pytest.mark.parametrize("name", ABOUT_A_BUG)
def test_a_caption_claims_damage_only_at_a_step_that_shows_it(name):
    story = STORIES[name]
    another = list(BUGS)[list(BUGS).index(story.bug) - 1]
    script = Script.read([*story.script, *story.solution], story)
    claims = []
    for bug in (story.bug, None, another):
        run = Run(bug)
        with switched_on(bug), suppress(ScriptError):  # Another core may not allow some move.
            for _ in (None for line in script.lines for _ in run.play(line)):
                caption = script.caption(run) or ""
                if CLAIMS_DAMAGE.search(caption):
                    assert run.safety.damage, (bug, caption)
                    claims.append(bug)
    assert story.bug in claims, "CLAIMS_DAMAGE must match a caption, or this case tests nothing"
