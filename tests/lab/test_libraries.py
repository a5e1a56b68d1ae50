"""What real libraries need: an ordered network, sources, native bytes, pieces and --keep-going."""

import itertools
import json
import re
from collections import Counter

import pytest

from huffleraft.lab import AppendEntries, InstallSnapshot, check_stage
from huffleraft.lab.descriptions import describe_effect
from huffleraft.lab.design import Design
from huffleraft.lab.errors import NoServer
from huffleraft.lab.host import Effect
from huffleraft.lab.links import OrderedLinks, Packet
from huffleraft.lab.programs.folder import Folder
from huffleraft.lab.programs.stacks import places_in_stack
from huffleraft.lab.programs.values import as_written, decode
from huffleraft.lab.rules import Broken, Stage
from huffleraft.lab.search import Search
from huffleraft.lab.solution import Server
from tests.lab.edits import edited, mistaken, server_from
from tests.lab.mistakes import MISTAKES
from tests.lab.test_messages import huffleraft


def folder_with(text, path):
    (path / "lab.toml").write_text(f'run = ["{{python}}"]\n{text}')
    return Folder.read(path)


@pytest.mark.parametrize(
    "text, design",
    [
        ("", Design()),
        ('network = "ordered"', Design(has_ordered_network=True)),
        ('compaction = "own"', Design(has_own_compaction=True)),
    ],
)
def test_a_manifest_declares_a_design(text, design, tmp_path):
    assert folder_with(text, tmp_path).design == design


@pytest.mark.parametrize(
    "text, words",
    [
        ('network = "tcp"', '"unordered" or "ordered"'),
        ('compaction = "never"', '"requested" or "own"'),
        ('sources = "src"', "sources"),
        ('sources = ["missing"]', "neither a folder nor"),
    ],
)
def test_a_wrong_setting_is_named(text, words, tmp_path):
    with pytest.raises(NoServer, match=words):
        folder_with(text, tmp_path).source_folders()


def test_a_failure_names_lines_in_declared_folders_and_packages(tmp_path):
    files = [tmp_path.resolve() / name / "log.go" for name in ("lab", "library", "other")]
    for file in files:
        file.parent.mkdir()
        file.touch()
    folders = folder_with('sources = ["../library", "json"]', tmp_path / "lab").source_folders()
    places = places_in_stack("\n".join(f"{one}:7" for one in [*files, json.__file__]), *folders)
    assert places == tuple((str(one), 7) for one in (json.__file__, files[1], files[0]))


def test_a_link_delivers_a_prefix_of_what_each_step_has_sent():
    origins = {"a": (9, 0), "b": (9, 1), "c": (4, 0), "d": (4, 1)}
    seen = set()
    for attempts in itertools.product(origins, repeat=4):
        links = OrderedLinks()
        for number, node in ((-2, 2), (9, 1), (4, 1)):
            links.on_action(number, node, is_start=number < 0)
        seen.add("".join(one for one in attempts if links.admit(Packet(1, 2, one, origins[one]))))
    assert seen == {first + second for first in ("", "a", "ab") for second in ("", "c", "cd")}


@pytest.mark.long
@pytest.mark.parametrize("is_ordered", [True, False])
def test_an_ordered_network_holds_across_restarts_and_under_shrinking(is_ordered, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 3000)
    clock, seen = itertools.count(), Counter()

    class Numbering(Server):
        """Sends the time after each message, and fails late, so that a long run is shrunk."""

        design = Design(has_ordered_network=is_ordered)

        def __init__(self, host, saved):
            super().__init__(host, saved)
            self.started, self.latest, self.has_restarted = next(clock), {}, bool(saved.log)

        def on_message(self, sender, message):
            if isinstance(message, int):
                seen["from before a restart"] += message < self.started
                seen["out of order"] += message <= self.latest.get(sender, -1)
                self.latest[sender] = message
                assert not (self.has_restarted and self.current_term > 5), "planted"
            else:
                super().on_message(sender, message)
                self.host.send(sender, next(clock))

    assert "planted" in check_stage(Numbering, Stage.CRASHES, range(10, 60))
    assert [count > 0 for count in seen.values()] == [not is_ordered] * 2


@pytest.mark.full
@pytest.mark.parametrize("what", ["vote", "response"])
def test_an_ordered_network_still_delivers_messages_from_an_old_term(what, tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    stage, rule, *_ = mistake = MISTAKES[f"counts-a-{what}-from-an-old-term"]
    server = server_from(mistaken(mistake), tmp_path)
    server.design = Design(has_ordered_network=True)
    assert rule.statement in check_stage(server, stage)


@pytest.mark.parametrize("replay, has_details", [(2, True), (None, False)])
def test_a_failure_that_does_not_repeat_is_still_shown(replay, has_details, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    runs, replays = itertools.count(), itertools.count()

    class Racing(Server):
        """n1 leads without votes in the first run, and in one of the replays for the diagram."""

        def __init__(self, host, saved):
            super().__init__(host, saved)
            if host.id == 1 and (next(replays) == replay if host.is_detailed else next(runs) == 0):
                host.send(2, AppendEntries(1, 1, 0, 0, [], 0))

    explanation = check_stage(Racing, Stage.ELECTIONS, [0])
    assert "sends AppendEntries" in explanation
    assert re.search(r"does not repeat.*That breaks no rule", explanation)
    assert ("host.send(2" in explanation) == has_details
    assert ("the run is not shrunk" in explanation) != has_details


def test_native_bytes_reach_the_peer_but_not_the_diagram():
    text = b'{"type": "Probe", "round": 2, "raw": "c0ffee"}'
    message = decode(object, text)
    assert describe_effect(Effect("send", (2, message), ())) == "sends Probe(round=2) to n2"
    assert bytes(as_written(message)) == text


def test_only_a_piece_may_have_a_part_of_the_data_and_it_cannot_be_restored():
    referee = Search(Server, Stage.SNAPSHOTS).try_seed(0).world.referee
    term, leader = max(referee.leaders.items())

    def send(index, **fields):
        snapshot = {"last_included_index": index, "last_included_term": term, "data": "the st"}
        fields.update(type="InstallSnapshot", term=term, leader_id=leader, snapshot=snapshot)
        message = decode(object, json.dumps(fields).encode())
        referee.on_send(leader, leader % 3 + 1, message)
        return message.snapshot

    committed = len(referee.commits.log)
    piece = send(committed, done=False)
    for mistake in (
        lambda: send(committed),
        lambda: send(committed + 1, done=True),
        lambda: referee.on_restore(leader, piece),
    ):
        with pytest.raises(Broken, match="no state machine has taken"):
            mistake()


@pytest.mark.long
def test_keep_going_explains_each_kind_of_failure_once(tmp_path):
    start = "        self.role = Role.CANDIDATE\n"
    throws = "".join(f"        assert len(self.host.peers) != {count}\n" for count in (3, 4))
    leads_too_soon = (
        "        self.host.send(self.host.peers[0], AppendEntries(1, 1, 0, 0, [], 0))\n"
    )
    server_from(edited((start, throws + leads_too_soon + start)), tmp_path)
    alone, spread = (
        huffleraft("lab", "run", "--keep-going", "--runs=20", f"--jobs={jobs}", cwd=tmp_path)
        for jobs in (1, 2)
    )
    assert (alone.returncode, alone.stdout) == (1, spread.stdout)
    assert alone.stdout.count("FAILED in 20 of 20 runs") == 5
    assert re.findall(r"What went wrong: .*(leader|AssertionError)", alone.stdout) == [
        "leader",
        "AssertionError",
        "AssertionError",
    ]


def test_a_late_request_may_not_carry_a_later_state():
    referee = Search(Server, Stage.SNAPSHOTS).try_seed(9).world.referee
    term, leader = min(referee.leaders.items())
    referee.known[leader].first_term = 0  # as if it had never restarted

    def send(index):
        referee.on_send(
            leader, 3, InstallSnapshot(term, leader, referee.commits.snapshot_at(index))
        )

    send(1)
    with pytest.raises(Broken, match="after its term was over"):
        send(len(referee.commits.log))
