"""The page in Chromium, against the local process and against Pyodide.

Drawing is slow, so the tests compare every frame as data, but draw only some of them.
"""

import json
from dataclasses import asdict
from functools import partial
from importlib.util import find_spec
from urllib.parse import urlsplit

import pytest

from docs.site import bundle, pyodide
from docs.site.paths import ROOT
from huffleraft.playground import captions, links, stories
from huffleraft.scripts import run_script
from tests.huffleraft.playground.browser import CHROMIUM, chromium, local_playground, static_site
from tests.huffleraft.playground.reader import (
    ADDRESS_AFTER_A_STEP,
    COMPUTE,
    CULPRIT,
    PAGE,
    ROUND_TRIPS,
    SETTLED,
    SHARE_A_BRANCH,
    new_reader,
)

pytestmark = [
    pytest.mark.full,
    pytest.mark.timeout(900),
    pytest.mark.skipif(
        not (CHROMIUM and find_spec("playwright")),
        reason="needs chromium and playwright; run `.ci/run playground`",
    ),
]

STORIES = stories.load()
FIRST = next(iter(STORIES.values()))
PUZZLES = [story.id for story in STORIES.values() if story.kind == "puzzle"]
ELECTION = ["cluster n1 n2 n3", "elect n1"]


@pytest.fixture(scope="module")
def browser():
    with chromium() as started:
        yield started


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """The static playground. Recording code is slow, so that is done only for the first story."""
    folder, record = tmp_path_factory.mktemp("site") / "playground", bundle._code

    def record_first(script, bug, count):
        return record(script, bug, count if script == list(FIRST.script) else 0)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(bundle, "_code", record_first)
        bundle.write(folder, pyodide.install(ROOT / "build"))
    return folder


@pytest.fixture(scope="module")
def site(folder):
    with static_site(folder.parent) as url:
        yield f"{url}playground/"  # A site is not always at the root of its host.


@pytest.fixture(scope="module")
def static(browser, site):
    with new_reader(browser, site) as reader:
        yield reader


@pytest.fixture(scope="module")
def first_visit(static, folder):
    """Return what a reader of the site sees while Python starts, which is too slow to repeat.

    The reader takes a step, makes a move while the download of Python fails, and tries again.
    """
    static.click("Step")
    seen = {"code": static.code(), "loaded_early": static.loaded_python}
    file = folder / "pyodide" / "pyodide.asm.wasm"
    hidden = file.rename(file.with_suffix(".hidden"))
    try:
        static.click("Server n1")
        static.change_run("Cut the link from n1 to n2")
    finally:
        hidden.rename(file)
    seen["failure"] = static.text("#notice")
    static.errors.clear()  # The browser has logged the failed download.
    static.click("Try again")
    static.wait("() => playground.ready")
    after = static.text("#notice"), static.text("#status"), static.frames[-1]["cuts"]
    return seen | {"after": after, "loaded": static.loaded_python}


@pytest.fixture(scope="module")
def tabs(browser, static, first_visit):
    with local_playground() as url, new_reader(browser, url) as local:
        yield {"local": local, "pyodide": static}


@pytest.fixture
def both(tabs):
    for tab in tabs.values():
        tab.page.evaluate(
            """() => {
              for (const dialog of document.querySelectorAll("dialog")) dialog.close();
              document.querySelector("#notice button:last-child")?.click();
              document.activeElement.blur();
            }"""
        )
    yield tabs
    for tab in tabs.values():
        tab.check()


@pytest.fixture(params=["local", "pyodide"])
def reader(request, both):
    return both[request.param]


@pytest.fixture
def local(both):
    return both["local"]


def assert_same(frames, expected):
    for index, (frame, other) in enumerate(zip(frames, expected, strict=True)):
        assert frame == other, f"frame {index} differs"


def commands(frames):
    return [frame["command"] for frame in frames]


def computed(story):
    """Return a link to the end of *story*. It contains the script, so no recording is used."""
    return f"{links.fragment(story.script, story.bug)}&story={story.id}&at=end"


@pytest.mark.parametrize("name", STORIES)
def test_a_story_is_the_same_locally_in_pyodide_and_in_its_recording(both, folder, name):
    story, local, static = STORIES[name], both["local"], both["pyodide"]
    recording = f"recorded/{name}.{story.bug or 'none'}.run.json"
    last = json.loads((folder / recording).read_text("utf-8"))["frames"][-1]
    before = len(static.requests)
    expected = static.digest("async (path) => (await (await fetch(path)).json()).frames", recording)

    local.visit(computed(story))

    assert local.digest() == expected
    assert static.digest(COMPUTE, [asdict(story), story.script]) == expected
    assert sum(url.endswith(recording) for url in static.requests[before:]) == 1, (
        "Pyodide must run it"
    )
    _, title, _, _, damage, _, notice, *_ = page_of(local)
    assert (title, notice, local.text("#sentence")) == (story.title, "", last["sentence"])
    assert all(line in damage for line in last["damage"])


def assert_link_opens_the_same(reader, earlier):
    """Share the current step, and compare it and the *earlier* ones with what the link opens."""
    at, frames, link = reader.at, reader.frames, reader.share()
    words = reader.words(*earlier, at)

    reader.visit(link)

    assert (reader.text("#notice"), reader.at) == ("", at)
    assert_same(reader.frames, frames)
    assert reader.words(*earlier, at) == words
    return [caption for _, caption, *_ in words]


@pytest.mark.parametrize("name", STORIES)
def test_a_link_to_a_branch_opens_the_same_step_with_the_same_captions(tabs, name):
    for reader in tabs.values():
        found = reader.page.evaluate(SHARE_A_BRANCH, name)
        *inside, outside = found["opened"]["captions"]

        assert found["opened"] == found["shared"]
        assert found["same"], "the frames differ"
        assert inside == found["told"]
        assert any(inside)
        assert outside is None if name in PUZZLES else "You have left the story" in outside


@pytest.mark.parametrize("name", STORIES)
def test_a_link_a_download_and_the_editor_keep_the_run_whichever_bug_is_on(tabs, name):
    """E20b skips the pre-vote, so it changes most stories, and allows moves that others do not."""
    another = "E14" if STORIES[name].bug == "E20b" else "E20b"
    found = json.loads(tabs["local"].page.evaluate(ROUND_TRIPS, [name, another]))

    originals = [ways.pop("original") for ways in found.values()]
    assert [run["bug"] for run in originals] == [STORIES[name].bug, another, None]
    assert originals[0]["last"]["solved"] == (name in PUZZLES)
    for (state, ways), original in zip(found.items(), originals, strict=True):
        for way in ("link", "download", "editor"):
            assert ways[way] == original, (state, way)


def page_of(reader):
    """Return what the page says about the whole run and about its current step."""
    return reader.page.evaluate(PAGE)


def assert_every_way_keeps_the_page(reader):
    expected, text = page_of(reader), reader.download()
    reader.reload()
    assert page_of(reader) == expected
    reader.edit()
    assert page_of(reader) == expected
    reader.visit("#story=stale-read")
    reader.paste(text)
    assert page_of(reader) == expected
    assert reader.download() == text


@pytest.mark.parametrize("bug", ["C01", "none"])
def test_the_buttons_keep_a_story(local, bug):
    local.visit(f"#story=figure-8&bug={bug}&at=end")
    assert_every_way_keeps_the_page(local)


def test_the_buttons_keep_a_run_that_the_correct_core_stops(local):
    local.visit("#story=who-can-win")
    local.page.select_option("#bug", "E04b")
    local.wait("() => playground.ready")
    assert local.act("campaign n5") == local.act("stabilize") == ""
    local.page.keyboard.press("b")
    local.wait("() => playground.ready")
    assert "Only the bug makes that move possible" in local.text("#notice")

    assert_every_way_keeps_the_page(local)


def test_the_buttons_keep_the_captions_of_a_script_whose_own_bug_is_off(local):
    script = ["# Bug: C01", "", *ELECTION, "# With the bug: On.", "# Without the bug: Off.", "show"]
    local.visit(f"{links.fragment(script)}&at=end")
    text = local.download()
    local.edit()
    assert local.text("#caption") == "Off."
    local.visit("#story=stale-read")
    local.paste(text)
    assert local.text("#caption") == "Off."


def test_a_puzzle_can_be_solved_in_the_editor(local):
    puzzle = STORIES["puzzle-stale-candidate"]
    local.visit(f"#story={puzzle.id}")
    local.edit(line for line in puzzle.solution if not line.startswith("#"))
    assert "Solved" in local.text("#damage")
    assert puzzle.summary in local.text("#caption")


def test_a_loss_with_another_bug_does_not_solve_a_puzzle(local):
    solved(local, "puzzle-longest-log")
    local.page.select_option("#bug", "E04b")
    local.wait("() => playground.ready")
    assert local.text("#damage strong") == "A committed entry is lost, but the puzzle is not solved"
    assert local.text("#damage li") == "This is not the puzzle's own bug."
    assert "Next puzzle" not in local.text("#story-actions")


def test_an_edited_story_does_not_claim_a_loss_that_it_has_avoided(local):
    local.visit("#story=figure-8")
    text = local.open_editor()
    local.run(text.replace("crash n1\n", "deliver n1 -> n3\ndeliver n3 -> n1\ncrash n1\n"))
    assert (local.text("#notice"), local.text("#damage")) == ("", "")
    assert local.text("#caption") == captions.EDITED
    local.change_run("Back to the story")
    assert local.text("#position b") == "Step 21 of 68"


def test_a_new_script_under_the_settings_of_a_story_is_free_play(local):
    local.paste("# Playground: story=first-election bug=none\ncluster n1 n2 n3\nelect n2")
    assert (local.text("#kind"), local.text("#title")) == ("Free play", "A cluster of 3 servers")


def test_a_typo_keeps_the_editor_open_and_a_step_does_not_lose_the_lines_after_it(local):
    text = "\n".join([*ELECTION, "foo bar", "propose n1"])
    local.paste(text)
    assert "stops early at line 3" in local.text("#editor[open] #script-problem")
    local.page.keyboard.press("Escape")
    local.change_run("Step")
    local.change_run("Back to the earlier run")
    assert text in local.open_editor()


def test_the_editor_keeps_a_text_that_cannot_run_at_all(local):
    local.click("Edit or paste")
    local.page.fill("#script-text", "clustr n1 n2 n3")
    local.click("Run the script")
    local.wait("() => playground.ready")
    local.page.keyboard.press("Escape")
    assert local.open_editor() == "clustr n1 n2 n3"


def test_a_counterexample_shows_its_comment_and_the_effects_of_its_last_step(local):
    local.visit(links.fragment(["# It differs.", "", "cluster n1 n2", "campaign n1"], at="end"))
    assert local.text("#caption") == "It differs."
    assert "reset election" in local.text("#effects")


def test_a_move_that_is_tried_again_is_made_at_its_own_step(local):
    local.visit("#story=figure-8&at=20")
    story = local.commands
    with local.offline():
        notice = local.act("propose n1")
    assert f"huffleraft playground --port {urlsplit(local.url).port}" in notice
    local.click("Step")
    local.change_run("Try again")
    assert local.commands == [*story[:21], "propose n1"]
    assert_link_opens_the_same(local, [])


def test_a_step_is_in_the_address_before_the_reader_can_press_back(local):
    local.visit("#story=figure-8&at=20")
    assert local.page.evaluate(ADDRESS_AFTER_A_STEP) == "#story=figure-8&at=21"


def test_the_picker_has_the_titles_of_the_pages(local):
    titles = local.page.eval_on_selector_all(
        "[data-story]", "(all) => all.map((one) => [one.dataset.story, one.firstChild.textContent])"
    )
    assert set(map(tuple, titles)) == {(story.id, story.title) for story in STORIES.values()}


@pytest.mark.parametrize("text", ["", "# Only a comment."])
def test_the_editor_explains_why_a_script_without_commands_does_not_run(local, text):
    local.click("Edit or paste")
    local.page.fill("#script-text", text)
    local.click("Run the script")
    local.wait("() => playground.ready")
    assert "the script has no command" in local.text("#script-problem")


@pytest.mark.parametrize("at", [30, 68], ids=["inside-a-command", "end"])
def test_the_way_back_to_a_story_survives_a_reload_and_the_switch(local, at):
    local.visit(f"#story=figure-8&at={at}")
    assert local.act("wait 1") == ""
    local.reload()
    for _ in ("off", "on"):
        local.page.keyboard.press("b")
        local.wait("() => playground.ready")
    local.change_run("Back to the story")
    assert local.text("#position b") == f"Step {at} of 68"


def test_a_branch_in_free_play_can_be_undone(local):
    local.visit(f"{links.fragment(ELECTION)}&at=3")
    before = local.commands
    assert local.act("crash n3") == local.act("restart n3") == ""
    local.change_run("Back to the earlier run")
    assert (local.commands, local.at) == (before, 3)


def test_the_largest_cluster_can_have_a_spare(local):
    local.click("Lessons, bugs and puzzles")
    local.page.get_by_label("and a spare").check()
    local.change_run("7 servers")
    assert local.text("#title") == "A cluster of 7 servers and 1 spare"
    local.page.keyboard.press("8")
    assert "n8" in local.text("#menu[open]")


def test_the_page_of_a_shared_branch_has_the_same_words(reader):
    reader.visit("#story=one-write")
    ((_, caption, *_),) = reader.words(20)
    assert reader.act("read n2") == ""

    inside, outside = assert_link_opens_the_same(reader, [20])

    assert inside == caption
    assert "You have left the story" in outside


def test_a_link_keeps_the_captions_of_any_script_and_of_a_branch_inside_a_command(local):
    local.visit(links.fragment(["cluster n1 n2 n3", "# Voting.", "elect n1", "# Done.", "show"]))
    local.words(4)
    assert local.act("crash n3") == local.act("stabilize") == ""
    local.change_run("Step")
    inside, outside = assert_link_opens_the_same(local, [1])
    assert inside == "Voting."
    assert "You have left the story" in outside

    local.visit("#story=puzzle-stale-candidate")
    local.click("Show the solution")
    local.wait("() => playground.ready && playground.frames.at(-1).lost_committed")
    solving = local.at
    assert local.act("crash n3") == ""
    inside, outside = assert_link_opens_the_same(local, [solving])
    assert "n2 stops hearing from n1" in inside
    assert "You have left the story" in outside


@pytest.mark.parametrize("name", [story.id for story in STORIES.values() if story.kind == "bug"])
def test_the_end_of_a_story_about_a_bug_leads_to_the_line_that_was_wrong(tabs, name):
    function = tabs["local"].page.evaluate(CULPRIT, asdict(STORIES[name]))
    assert set(function["patched"]) & set(function["ran"])


def test_the_line_that_was_wrong_is_scrolled_into_view(local):
    local.visit("#story=follower-overcommit&at=end")
    local.page.locator("#story-actions").get_by_text("See the line that was wrong").click()

    assert "Bug C02: " in local.code()
    assert "bug ▸" in local.code()
    line = local.page.locator("#code .patched").first.bounding_box()
    assert 0 < line["y"] < local.page.locator(".dock").bounding_box()["y"]


def test_the_code_of_a_later_step_points_to_the_step_in_which_the_bug_acted(local):
    local.visit("#story=figure-8&at=end")
    assert "The bug caused this damage in step 21." in local.code()
    local.page.locator("#code").get_by_text("See the line that was wrong").click()
    assert local.text("#position b") == "Step 21 of 68"
    assert "n1 counts three copies of 2:2, commits it" in local.text("#caption")


def test_another_bug_does_not_get_the_captions_of_the_story_s_bug(local):
    local.visit("#story=figure-8&at=end")
    local.page.evaluate("() => { window.before = playground.frames; }")
    local.page.select_option("#bug", "Q03")
    local.wait(SETTLED)
    assert "no promise is broken" in local.text("#caption")


def test_the_banner_switches_on_the_bug_of_the_story_that_is_shown(local):
    local.visit("#story=stale-candidate&bug=none&at=end")
    local.visit("#story=figure-8&bug=none&at=end")
    local.change_run("Run it with the bug")
    assert local.page.input_value("#bug") == "C01"
    assert "A committed entry is lost" in local.text("#damage")


def solved(reader, name):
    story = STORIES[name]
    script = [*story.script, *story.solution]
    reader.visit(f"{links.fragment(script, story.bug)}&story={name}&at=end")


def test_a_move_that_only_the_bug_allows_is_explained(local):
    solved(local, "puzzle-stale-candidate")
    local.change_run("Run it without the bug")
    assert "correct core does not allow the next move, “deliver n3 -> n2”" in local.text("#notice")
    assert "although its own log is ahead" not in local.text("#caption")

    local.visit(f"{links.fragment([*ELECTION, 'deliver n3 -> n2'])}&story=figure-8")
    assert "stops early at line 3" in local.text("#notice")


def test_a_download_of_a_solved_puzzle_is_the_same_run_when_it_is_pasted(local):
    solved(local, "puzzle-stale-candidate")
    played, text = local.commands, local.download()
    local.visit("#story=one-write")

    local.paste(text)

    assert local.commands == played
    assert "Solved: a committed entry is lost" in local.text("#damage")
    assert run_script(text) == text
    local.paste("# The script ends before `show`, which only the bug makes possible.\n\ncluster n1")
    assert "saved without its last steps" in local.text("#notice")


def test_a_comment_in_a_pasted_script_hides_no_step(local):
    local.paste("\n".join([*ELECTION, "propose n1", "stabilize", "# done"]))
    assert local.at > 20
    local.page.keyboard.press("Home")
    assert local.at == 0


def test_space_plays_a_story_that_was_just_chosen(local):
    local.click("Lessons, bugs and puzzles")
    local.page.evaluate("() => { window.before = playground.frames; }")
    local.page.locator("[data-story=figure-8]").first.click()
    local.wait(SETTLED)
    local.page.keyboard.press(" ")
    assert (local.text("#play"), local.page.is_visible("#picker")) == ("Pause", False)
    local.page.keyboard.press(" ")


def test_a_step_has_the_same_number_in_a_link_and_on_the_page(local):
    local.visit("#story=figure-8&at=16")
    assert local.text("#position b") == "Step 16 of 68"
    assert local.page.get_attribute("#script [aria-current]", "value") == "16"
    assert local.share() == "#story=figure-8&at=16"


@pytest.mark.parametrize("name", PUZZLES)
def test_the_solution_of_a_puzzle_ends_with_the_banner_of_success(both, local, name):
    puzzle = STORIES[name]
    local.visit(f"#story={name}")
    assert "Solved" not in local.text("#damage")
    start = local.at
    local.click("Show the solution")
    local.wait("(at) => playground.ready && playground.at > at", start)
    local.page.keyboard.press("End")
    assert local.text("#damage.solved strong") == "Solved: a committed entry is lost"
    solution = [asdict(puzzle), puzzle.script + puzzle.solution]
    assert both["pyodide"].digest(COMPUTE, solution) == local.digest()


def test_python_is_not_downloaded_until_the_reader_acts(first_visit, local):
    local.visit(f"#story={FIRST.id}")
    local.click("Step")
    assert "def " in first_visit["code"]
    assert first_visit["code"] == local.code()
    assert (first_visit["loaded_early"], first_visit["loaded"]) == (False, True)


def test_a_failed_download_of_python_can_be_tried_again(first_visit):
    assert first_visit["failure"].startswith("Python could not run")
    assert first_visit["after"] == ("", "", [["n1", "n2"]])


def test_the_clock_and_the_code_are_the_same_locally_and_in_pyodide(both):
    for reader in both.values():
        reader.visit(f"{links.fragment(ELECTION)}&at=end")
        assert reader.act("propose n1") == ""
    assert "def " in both["local"].code()
    assert both["pyodide"].code() == both["local"].code()
    for reader in both.values():
        for _ in range(3):
            reader.change_run("Step")
    assert_same(both["pyodide"].frames, both["local"].frames)


def test_the_switch_runs_the_same_script_without_the_bug(reader):
    reader.visit("#story=figure-8&at=end")
    assert "A committed entry is lost" in reader.text("#damage")
    reader.change_run("Run it without the bug")
    assert "No damage" in reader.text("#damage")
    assert not reader.page.get_by_role("switch", name="Bug").is_checked()


def test_a_branch_can_be_shared_and_undone(reader):
    reader.visit("#story=figure-8")
    story = reader.frames
    reader.click("Step")
    at = reader.at
    assert reader.act("cut n4 -> n5") == ""
    branch = reader.frames
    assert commands(branch) == [*commands(story[: at + 1]), "cut n4 -> n5"]

    reader.click("Share")
    reader.page.wait_for_selector("#sharing[open]")
    address, _, fragment = reader.page.input_value("#link").partition("#")
    assert address == reader.url
    assert reader.page.is_visible("#local-link") != reader.url.endswith("/playground/")
    reader.page.keyboard.press("Escape")
    reader.change_run("Back to the story")
    assert (reader.commands, reader.at) == (commands(story), at)

    reader.visit(f"#{fragment}")
    assert (reader.commands, reader.at) == (commands(branch), at + 1)
    assert reader.frames[-1] == branch[-1]
    assert reader.page.input_value("#bug") == "C01"


def test_a_download_is_a_golden_script_that_passes(reader):
    reader.visit(links.fragment(ELECTION))
    text = reader.download()
    assert "LEADER" in text
    assert run_script(text) == text


@pytest.mark.parametrize(
    "fragment, message",
    [
        ("#story=missing", 'the story "missing", which does not exist'),
        ("#story=figure-8&bug=X99", 'the bug "X99", which does not exist'),
        ("#story=figure-8&at=soon", "is not a number"),
        ("#v=1", "neither a story nor a script"),
        (links.fragment(FIRST.script)[:-40], "damaged or incomplete"),
        (links.fragment([*ELECTION, "crash n9"]), "stops early at line 3"),
        (links.fragment(["nonsense"]), "cannot run at line 1"),
    ],
    ids=["story", "bug", "step", "empty", "cut-off", "impossible", "not-a-script"],
)
def test_a_bad_link_gets_a_message(local, fragment, message):
    local.visit(fragment)
    assert message in local.text("#notice")
    assert local.text("#sentence")


def test_markup_in_a_link_stays_text(local):
    markup = "<b id=markup>bold</b>"
    script = [*ELECTION, f"# {markup}", "crash n2", markup.replace(" ", "/")]
    local.visit(f"{links.fragment(script)}&at=end&bug={markup}")
    assert markup in local.text("#caption")
    assert markup in local.text("#notice")
    assert local.page.locator("#markup").count() == 0


def test_the_keyboard_steps_through_a_story(local):
    local.visit("#story=figure-8")
    start, frames = local.at, local.frames
    caption = next(i for i in range(start + 2, len(frames)) if frames[i]["caption"])
    for key, expected in [
        ("ArrowRight", start + 1),
        ("ArrowRight", start + 2),
        ("ArrowLeft", start + 1),
        ("]", caption),
        ("End", len(frames) - 1),
        ("Home", start),
    ]:
        local.page.keyboard.press(key)
        assert (local.at, local.text("#sentence")) == (expected, frames[expected]["sentence"])


def test_a_key_works_as_soon_as_a_menu_is_closed(local):
    local.visit("#story=figure-8")
    local.page.keyboard.press("1")
    local.page.evaluate(
        """() => {
          const focused = document.activeElement;
          document.getElementById("menu").close();
          focused.dispatchEvent(new KeyboardEvent("keydown", { key: "End", bubbles: true }));
        }"""
    )
    assert local.at == len(local.frames) - 1


@pytest.mark.parametrize(
    "fragment, stride",
    [
        ("#story=figure-8", 4),
        ("#story=snapshot-catch-up", 4),
        (links.fragment([*ELECTION, "slow n1", "propose n1", "wait 50"]), 1),
    ],
    ids=["damage", "snapshot", "disk-and-clock"],
)
def test_the_panels_show_each_frame_whatever_they_showed_before(local, fragment, stride):
    local.visit(fragment)
    frames = local.frames
    steps = range(local.at, len(frames), stride)
    for at in [*steps, *steps[::-2]]:
        frame, shown = frames[at], local.panels(at)
        assert shown["messages"] == len(frame["messages"]), at
        assert shown["cuts"] == len({frozenset(cut) for cut in frame["cuts"]}), at
        assert shown["broken"] == [one["name"] for one in frame["invariants"] if not one["holds"]]
        assert shown["command"] == frame["command"]
        assert set(shown["moves"]) <= {move["command"] for move in frame["moves"]}, at
        for server, drawn in zip(frame["servers"], shown["servers"], strict=True):
            assert drawn["term"] == f"term {server['term']}", at
            assert drawn["crown"] == (server["up"] and server["role"] == "leader"), at
            assert (
                drawn["log"]
                == [
                    [f"{entry['index']}:{entry['term']}", entry["durable"], entry["committed"]]
                    for entry in server["log"]
                ][len(server["log"]) - len(drawn["log"]) if server["snapshot"] else 0 :]
            ), at
            widths = [100 * one["remaining"] / one["total"] for one in server["timers"]]
            assert drawn["timers"] == pytest.approx(widths, abs=0.01), at


def test_a_button_in_the_list_makes_its_move_and_keeps_the_focus(local):
    local.visit(f"{links.fragment(ELECTION)}&at=end")
    for _ in range(2):
        local.change_run("Write: n1")
        assert local.frames[-1]["command"] == "propose n1"
        assert local.page.evaluate("() => document.activeElement.ariaLabel") == "Write: n1"


def test_a_button_that_is_drawn_again_acts_on_the_new_story(local):
    first, second, third, *_ = STORIES.values()
    for story in (first, second):
        local.visit(f"#story={story.id}&at=end")
    local.change_run("Next story")
    assert local.text("#title") == third.title


def test_play_runs_to_the_end_of_a_story_and_stops(local):
    local.visit("#story=one-write")
    local.page.select_option("#speed", "16")
    local.click("Play")
    local.wait("() => document.getElementById('play').textContent === 'Play'")
    assert local.at == len(local.frames) - 1
    assert local.text("#story-actions") == "Next story"


def test_the_back_button_of_the_browser_undoes_a_branch(local):
    local.visit("#story=figure-8")
    story = local.frames
    assert local.act("cut n4 -> n5") == ""
    local.wait("() => location.hash !== '#story=figure-8'")
    local.page.evaluate("() => { window.before = playground.frames; history.back(); }")
    local.wait(SETTLED)
    assert local.commands == commands(story)


def test_one_click_finishes_an_election(local):
    local.visit(f"{links.fragment(['cluster n1 n2 n3 spare n4', 'campaign n1'])}&at=end")
    assert local.text("#title") == "A cluster of 3 servers and 1 spare"
    local.change_run("Deliver all messages and their responses")
    assert local.frames[local.at]["servers"][0]["role"] == "leader"
    assert local.frames[local.at]["messages"] == []


def test_the_list_of_moves_explains_what_is_missing(local):
    hints = ("take a snapshot once", "To add a server", "A held write waits", "writes are held")
    for script, expected in [
        (["cluster n1 n2 n3"], hints[:1]),
        ([*ELECTION, "slow n1", "propose n1"], hints[1:]),
    ]:
        local.visit(f"{links.fragment(script)}&at=end")
        assert tuple(hint for hint in hints if hint in local.text("#moves")) == expected


def test_the_page_shows_that_it_waits_for_a_slow_response(local):
    local.visit(links.fragment(ELECTION))
    local.page.evaluate(
        """() => {
          const { fetch } = window;
          const released = new Promise((resolve) => (window.release = resolve));
          window.fetch = (...request) => released.then(() => fetch(...request));
          playground.act("crash n1");
          window.fetch.restore = () => (window.fetch = fetch);
        }"""
    )
    local.page.wait_for_selector("#working:not(:empty)")
    local.page.evaluate("() => { fetch.restore(); release(); }")
    local.wait("() => playground.ready")
    assert local.text("#working") == ""


def test_on_a_phone_each_log_shows_how_many_entries_are_out_of_view(local, request):
    local.visit("#story=figure-7")
    request.addfinalizer(partial(local.page.set_viewport_size, local.page.viewport_size))
    local.page.set_viewport_size({"width": 375, "height": 700})
    for position, side in [(1000, 0), (0, 1)]:
        local.page.eval_on_selector(".rows", "(rows, x) => { rows.scrollLeft = x; }", position)
        for _ in range(2):
            labelled, measured = local.hidden_entries()
            assert labelled == measured
            assert max(counts[side] for counts in measured) > 3
            local.page.keyboard.press("ArrowRight")
