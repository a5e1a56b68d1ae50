"""Writing, reading and playing the file of a run's faults."""

import re
from pathlib import Path
from random import Random

import pytest

from jepsen_lite import Target
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.nemeses import faults
from jepsen_lite.nemeses.names import Names
from jepsen_lite.nemeses.schedules.playing import Replay
from jepsen_lite.nemeses.schedules.reading import read_schedule
from jepsen_lite.nemeses.schedules.writing import schedule_of
from jepsen_lite.plan import InvalidPlan
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model

NODES = ("n1", "n2", "n3")


class WithOwnFault(Target):
    def extra_faults(self):
        return {"drop #1": print}


def names(roles=("", "", ""), *, has_leader=True):
    return Names(dict(zip(NODES, roles, strict=True)), has_leader=has_leader)


def read(folder, text, encoding="utf-8", **options):
    (folder / "mine.txt").write_bytes(text.encode(encoding))
    return read_schedule(str(folder / "mine.txt"), names(**options), WithOwnFault())


def run_replay(folder, text, **behavior):
    replay = Replay(read(folder, text), names(), Target())
    return replay, run_model(folder, None, Behavior(**behavior), replay=replay)


def play(folder, text, **behavior):
    replay, result = run_replay(folder, text, **behavior)
    return result.faults, replay.without_effect(result.faults)


@pytest.mark.long
def test_a_replay_has_the_same_faults_although_another_node_leads(tmp_path):
    def outline(records):
        text = schedule_of(records, names(), "")
        return re.sub(r"#.*|(at |for=|recover )[\d.]+|until=writes", "", text).split()

    recorded = run_model(tmp_path, "lost-response,crash,freeze,kill-all", Behavior()).faults
    replayed, missed = play(tmp_path, schedule_of(recorded, names(), ""), first="n3")

    assert outline(replayed) == outline(recorded)
    assert [one.nodes for one in replayed] != [one.nodes for one in recorded]
    assert all(one.did_bite for one in replayed)
    assert missed == ()


@pytest.mark.long
@pytest.mark.parametrize("then, now", [(1, 3), (3, 1)])
def test_a_replay_of_rival_leaders_follows_elections_of_another_length(tmp_path, then, now):
    def first_rivalry(result):
        records = sorted(result.faults, key=lambda one: one.id)[:6]
        lengths = [(one.end_ns - one.begin_ns) / 1e9 for one in records]
        return [(one.target, any(map(one.is_on, result.only_reads))) for one in records], lengths

    recorded = run_model(tmp_path, "rival-leaders", Behavior(failover=then))
    expected, lengths = first_rivalry(run_model(tmp_path, "rival-leaders", Behavior(failover=now)))

    _, replayed = run_replay(tmp_path, schedule_of(recorded.faults, names(), ""), failover=now)

    assert first_rivalry(replayed) == (expected, pytest.approx(lengths, abs=0.15))


def test_an_election_that_never_comes_counts_as_a_missing_failover(tmp_path):
    [cut], _ = play(tmp_path, "cut leader<>all after=election", failover=10**6)

    assert cut.bit.failover is False


def test_writes_resume_only_when_the_last_fault_that_paused_them_ends(tmp_path):
    text = "pause n2 for=2 requests=reads\nat 1 pause n3 for=2 requests=reads\nwait 2"

    ticks = run_replay(tmp_path, text)[1].only_reads

    assert (ticks[-1] - ticks[0]) / 1e9 == pytest.approx(3, abs=0.25)


def test_the_example_in_the_manual_does_what_it_says(tmp_path):
    manual = (Path(__file__).parents[3] / "docs/jepsen-lite/replay.md").read_text("utf-8")
    text = manual.partition("## The file")[2].partition("Each line")[0]

    (lag, kill, cut, pause), _ = play(tmp_path, text, first="n2", failover=5)

    assert (lag.target, kill.target) == (("n1",), ("n2",))
    assert lag.end_ns == kill.begin_ns <= kill.end_ns - 4.9e9
    assert cut.target == pause.target == (kill.bit.new_leader,)
    assert cut.begin_ns < pause.begin_ns < pause.end_ns < cut.end_ns


def test_a_fault_without_an_effect_is_named_and_no_node_stays_down(tmp_path):
    _, missed = play(tmp_path, "kill all keep=n1\npause n1 for=1")

    assert missed == ("pause",)


def test_the_first_node_need_not_be_the_leader(tmp_path):
    assert read(tmp_path, "cut leader>app for=1", roles=("app", "db", "db"))


def test_any_set_of_links_is_read_back():
    rng, known, every = Random(1), names(), faults.links_between((*NODES, CLIENTS))
    for _ in range(30):
        known.follow(rng.choice(NODES))
        links = rng.sample(every, rng.randint(1, len(every)))
        assert set(known.links(known.of_links(links))) == set(links)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-32", "cp1252"])
def test_a_file_from_another_editor_is_read(tmp_path, encoding):
    text = "kill\tn1 for=2 # it's café\r\n\r\nwait 1\r\n"
    assert read(tmp_path, text, encoding) == read(tmp_path, "kill n1 for=2\nwait 1")


@pytest.mark.parametrize(
    "line, message",
    [
        ("kil n1", "line 2: unknown fault 'kil'; did you mean kill?"),
        ("kill n4", "unknown node 'n4'; choose from n1, n2, n3, all"),
        ("kill leader", "needs a target that defines leader()"),
        ("kill for=1", "kill needs a target"),
        ("kill n1 for 2", "expected an option such as for=2"),
        ("kill n1 fro=2", "unknown option 'fro'"),
        ("kill n1 for=nan", "for needs a number from 0 to 3,600"),
        ("kill n1 for=1 for=2", "given twice"),
        ("kill n1 keep=n2", "keep must name only"),
        ("kill all until=failover", "spares some node"),
        ("kill n1 after=election", "after=election needs a target that defines leader()"),
        ("kill n1 requests=writes", "unknown value of requests 'writes'; choose from reads"),
        ("message clients>entry:SET:1 requests=reads", "message has no option requests"),
        ("pause n1", "pause needs a length"),
        ("cut n1", "is not a link"),
        ("cut n1>n1", "two different ends"),
        ("lost-response all>clients every=0", "every needs a number from 1"),
        ("bit-flip all", "takes one node"),
        ("custom n1 name=other", "choose from drop #1"),
        ("at 1 kill n1", "at must follow a fault"),
        ("wait -1", "wait needs a number"),
        ("wait 1", "has no faults"),
    ],
)
def test_a_mistake_is_explained(tmp_path, line, message):
    with pytest.raises(InvalidPlan, match=re.escape(message)):
        read(tmp_path, f"# mine\n{line}", has_leader=False)
