"""The engine's operations, its cache, its limits and its errors."""

import json
import random
import zlib
from base64 import urlsafe_b64decode
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from huffleraft.playground import api, limits, links, run
from huffleraft.scripts import run_script
from huffleraft.version import __version__
from tests.huffleraft.playground import text
from tests.huffleraft.playground.walks import call, frames_of, last, lines, walk

GOLDEN = sorted((Path(__file__).parents[1] / "core" / "scripts").glob("*.txt"))
LEADER = "cluster n1 n2 n3; elect n1"


def uncached(monkeypatch, op, script, **fields):
    with monkeypatch.context() as patch:
        patch.setattr(api, "_cache", run.Cache())
        return call(op, script, **fields)


def test_the_catalog_lists_bugs_and_stories():
    catalog = call("catalog")
    assert catalog["version"] == __version__
    assert "C01" in [bug["id"] for bug in catalog["bugs"]]
    story = next(story for story in catalog["stories"] if story["id"] == "figure-8")
    assert (story["kind"], story["bug"]) == ("bug", "C01")
    assert story["script"][0].startswith("cluster")


def test_a_frame_shows_memory_disk_and_the_messages_that_wait():
    frame = last(f"{LEADER}; slow n2; propose n1; deliver n1 -> n2")
    leader, follower, _ = frame["servers"]
    assert (leader["role"], leader["progress"][0]) == (
        "leader",
        {"peer": "n2", "match": 2, "next": 4},
    )
    assert [(e["label"], e["durable"], e["committed"]) for e in follower["log"][1:]] == [
        ("no-op", True, True),
        ("x=1", False, False),
    ]
    waiting = [{"to": "n1", "text": "acknowledgement"}]
    assert follower["writes"] == [{"number": 3, "text": "entry 3:2", "waiting": waiting}]
    assert [(m["from"], m["to"], m["kind"]) for m in frame["messages"]] == [("n1", "n3", "append")]
    assert [(r["label"], r["state"]) for r in frame["requests"]] == [("write x=1", "pending")]
    assert frame["actor"] == "n2"


def test_a_server_that_is_down_shows_its_disk_and_leaves_its_clients_uncertain():
    frame = last(f"{LEADER}; slow n1; propose n1; crash n1")
    assert [entry["index"] for entry in frame["servers"][0]["log"]] == [1, 2]
    assert (frame["servers"][0]["up"], frame["servers"][0]["timers"]) == (False, [])
    assert frame["requests"][0]["state"] == "unknown"


def test_a_message_is_either_delivered_or_dropped():
    *_, before, arrived, _, lost = frames_of(
        f"{LEADER}; propose n1; deliver n1 -> n2; cut n1 -> n3; deliver n1 -> n3"
    )
    first, second = (message["id"] for message in before["messages"])
    assert (arrived["delivered"], arrived["dropped"]) == (first, [])
    assert (lost["delivered"], lost["dropped"], lost["cuts"]) == (None, [second], [["n1", "n3"]])


def test_a_caption_belongs_to_the_next_frame_and_hides_no_step():
    frames = frames_of(f"{LEADER}; # One; # two.; propose n1; # Nothing.; stabilize n3")
    assert [frame["caption"] for frame in frames[-3:]] == [None, "One two.", "Nothing."]
    assert [frame["setup"] for frame in frames] == [True] + [False] * (len(frames) - 1)
    plain = frames_of("cluster n1 n2 n3; slow n1; campaign n1; slow n2")
    assert [frame["setup"] for frame in plain] == [True, True, False, False]


def test_a_run_stops_at_the_first_impossible_line():
    response = call(
        "run", lines("# Head; ; cluster n1 n2; ---; output; ; crash n1; propose n1; show")
    )
    assert [frame["command"] for frame in response["frames"]] == ["cluster n1 n2", "crash n1"]
    assert response["error"] == {"line": 8, "message": "n1 is down; start it with 'restart n1'"}


@pytest.mark.long
def test_every_golden_script_runs_without_lighting_a_lamp():
    assert len(GOLDEN) > 60
    for path in GOLDEN:
        frame = last(path.read_text().splitlines())
        assert not frame["damage"], path.name
        assert all(lamp["holds"] for lamp in frame["invariants"]), path.name


@pytest.mark.long
def test_the_commands_of_the_frames_reproduce_the_frames():
    frames = frames_of([*walk(1, length=30), "stabilize"])
    replayed = frames_of([frame["command"] for frame in frames])
    assert [frame | {"line": 0} for frame in replayed] == [frame | {"line": 0} for frame in frames]


@pytest.mark.long
def test_the_cache_never_changes_a_result(monkeypatch):
    monkeypatch.setattr(run.Cache, "INTERVAL", 4)
    rng, base = random.Random(1), walk(0, length=25)
    script, bug = base, None
    for turn in range(60):
        bug = rng.choice([bug] * 8 + [None, "E20b"])
        script = rng.choice([script, script, script, base])[: rng.randrange(2, 50)]
        script += rng.choice([[], ["# Note.", "crash n2"], ["campaign n3"], ["stabilize"], ["x"]])
        at = rng.randrange(45)
        op, fields = rng.choice(
            [("run", {"from": at}), ("auto", {"count": 3}), ("code", {"frame": at})]
        )
        response = call(op, script, bug=bug, **fields)
        assert response == uncached(monkeypatch, op, script, bug=bug, **fields), turn
        if error := response.get("error"):
            script = script[: (error["line"] or 99) - 1]
        elif op == "auto":
            script += [frame["command"] for frame in response["frames"]]


def test_a_branch_does_not_continue_the_run_that_it_replaces():
    call("run", ["cluster n1 n2", "crash n1"])
    (frame,) = call("run", ["cluster n1 n2", "crash n2", "wait 1"], **{"from": 2})["frames"]
    assert [server["up"] for server in frame["servers"]] == [True, False]


def test_one_more_command_costs_one_step_and_going_back_costs_few(monkeypatch):
    script, executed, execute = ["cluster n1", *["wait 1"] * 200], [], run.execute
    call("run", script, **{"from": 201})
    monkeypatch.setattr(run, "execute", lambda *a, **k: executed.append(a[1]) or execute(*a, **k))
    call("code", script, frame=150)
    assert 0 < len(executed) <= run.Cache.INTERVAL
    executed.clear()
    assert len(call("run", [*script, "crash n1"], **{"from": 201})["frames"]) == 1
    assert executed == ["crash n1"]


@pytest.mark.long
def test_an_export_passes_as_a_golden_script():
    script = lines(f"{LEADER}; # A write.; propose n1; stabilize")
    exported = call("export", script)["text"]
    assert run_script(exported) == exported
    assert "# A write.\npropose n1\n---\nn1  persist" in exported
    assert "show\n---\nn1 t2 LEADER" in exported
    assert [f["sentence"] for f in frames_of(exported.splitlines())] == [
        frame["sentence"] for frame in frames_of(script)
    ]


def test_an_export_with_a_bug_holds_the_output_of_the_correct_core():
    script = lines("cluster n1 n2 n3; campaign n1; deliver n1 -> n2 vote?; deliver n2 -> n1")
    exported = call("export", script)["text"]
    assert run_script(exported) == exported
    pasted = frames_of(exported.splitlines(), "E20b")
    assert [frame["command"] for frame in pasted] == script
    assert pasted[-1]["servers"][0]["role"] == "leader"


def test_an_export_keeps_every_comment_however_often_it_is_repeated():
    script = lines(
        "# Playground: bug=E20b; # My  own head.; #; #; ; # First.; cluster n1 n2 n3; campaign n1; "
        "# Refused.; deliver n1 -> n2 vote?; # Later.; show; # Last."
    )
    exported = call("export", script)["text"]

    assert exported.startswith("# Playground: bug=E20b\n# My  own head.\n#\n#\n")
    assert "\n# Last.\n" in exported
    assert call("export", exported.splitlines())["text"] == exported
    captions = [frame["caption"] for frame in frames_of(exported.splitlines(), "E20b")]
    assert captions == ["First.", None, "Refused.", "Later."]


def test_a_link_holds_the_script():
    fields = parse_qs(links.fragment(["cluster n1", "# é?"], "C01", 0).removeprefix("#"))
    script = zlib.decompress(urlsafe_b64decode(fields.pop("s")[0] + "=="), wbits=-15).decode()
    assert script == "cluster n1\n# é?"
    assert fields == {"v": [__version__], "bug": ["C01"], "at": ["0"]}
    assert "bug" not in parse_qs(links.fragment(["cluster n1"]))


ONE = ["cluster n1"]
BAD_REQUESTS = {
    "{": "not valid JSON",
    "[" * 100_000: "not valid JSON",
    "[]": "must be a JSON object",
    " " * (limits.MAX_REQUEST + 1): "at most 1048576 characters",
    **{
        json.dumps(request): message
        for request, message in [
            ({"op": ["run"]}, "'op' must be one of catalog, run"),
            ({"op": "run"}, "'script' must be a list of lines"),
            ({"op": "run", "script": [1]}, "'script' must be a list of lines"),
            ({"op": "run", "script": []}, "has no command"),
            ({"op": "auto", "script": ["# a", ""]}, "has no command"),
            ({"op": "run", "script": ONE * 10_001}, "at most 10000 lines"),
            ({"op": "run", "script": ONE, "bug": "nope"}, "there is no bug 'nope'"),
            ({"op": "run", "script": ONE, "bug": {}}, "there is no bug"),
            ({"op": "run", "script": ONE, "story": "nope"}, "there is no story 'nope'"),
            ({"op": "run", "script": ONE, "from": -1}, "'from' must be a whole number"),
            ({"op": "auto", "script": ONE, "count": 501}, "from 1 to 500"),
            ({"op": "code", "script": ONE, "frame": True}, "'frame' must be a whole number"),
            ({"op": "code", "script": ONE, "frame": 1}, "the last frame is 0"),
            ({"op": "export", "script": ["show"]}, "the first command must be 'cluster'"),
            ({"op": "auto", "script": [*ONE, "fly"]}, "'fly' is not a command"),
            ({"op": "run", "script": [*ONE, "propose"]}, "a server is missing"),
        ]
    },
}


@pytest.mark.parametrize("number", range(len(BAD_REQUESTS)))
def test_a_bad_request_gets_a_clear_error(number):
    request, message = list(BAD_REQUESTS.items())[number]
    assert message in json.loads(api.handle(request))["error"]["message"]


@pytest.mark.parametrize(
    "script, message",
    [
        ("cluster n1 n2 n3 n4 n5 n6 n7 n8 spare n9 n10", "at most 9 servers"),
        ("cluster n1; elect n1; propose n1 99", "at most 100 entries"),
        (f"cluster n1; log n1 {' '.join(f'{i}:1' for i in range(1, 102))}", "at most 100 entries"),
        ("cluster n1" + "; read n1 100" * 4, "at most 300 requests"),
        ("cluster n1 n2 n3 n4 n5" + "; campaign n1" * 51, "200 messages are in flight"),
    ],
    ids=["servers", "propose", "log", "requests", "messages"],
)
def test_a_limit_refuses_the_line_that_exceeds_it(script, message):
    error = call("run", lines(script), **{"from": 99})["error"]
    assert (error["line"], message in error["message"]) == (len(lines(script)), True)


@pytest.mark.parametrize(
    "limit, value, message",
    [
        ("MAX_FRAMES", 5, "at most 5 steps"),
        ("MAX_RESPONSE", 9999, "too large"),
        ("MAX_HELD", 2, "flush"),
    ],
)
def test_a_long_run_stops_at_a_limit(monkeypatch, limit, value, message):
    monkeypatch.setattr(limits, limit, value)
    script = lines("cluster n1 n2; slow n1; campaign n1 at once" + "; campaign n1" * 9)
    response = uncached(monkeypatch, "run", script)
    assert message in response["error"]["message"]
    assert 0 < len(response["frames"]) <= 5


def test_the_terminal_view_prints_sentences_damage_and_errors(tmp_path, capsys):
    assert text.main(["figure-8"]) == 0
    assert "DAMAGE Entry 2:2 was committed" in capsys.readouterr().out
    (tmp_path / "a.txt").write_text("# A\n\ncluster n1\ncrash n1\ncrash n1\n")
    assert text.main([str(tmp_path / "a.txt"), "--bug", "none"]) == 1
    out, err = capsys.readouterr()
    assert "n1 crashes" in out
    assert err.startswith("error: `crash n1`: n1 is down")
