"""Short names for the steps of a written scene, in a world whose disks and links take no time."""

from collections import defaultdict
from dataclasses import replace
from functools import partial

from huffleraft import core
from huffleraft.driver import (
    LeaderChanged,
    Replica,
    RestoreState,
    decode_journal,
    encode_image,
    replay_journal,
)
from huffleraft.driver.gate import Gate
from huffleraft.driver.history import NO_HISTORY
from huffleraft.driver.history_keeper import HistoryKeeper
from huffleraft.driver.identity import random_identity
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.world import INSTANT, Host, World
from tests.huffleraft.driver.replica.world.results import read_disk


def addresses(names):
    return {name: name for name in names}


class _Actor(Host):
    """A host that can be held back, and whose results the scene keeps across restarts."""

    def is_impostor(self):
        is_first = self.journal and self.id not in self.world.latest_journals
        has_other_data = is_first and read_disk(self.journal).snapshot_data != self.world.imported
        return has_other_data or super().is_impostor()

    def pump(self):
        if self.world.serving in (None, self):
            super().pump()

    def carry_out(self, result):
        scene, name = self.world, self.name
        super().carry_out(result)
        match result:
            case LeaderChanged():
                scene.changes[name].append(result)
            case core.Reply(ref, outcome):
                scene.outcomes[name, ref] = outcome
            case core.ReadReady(ref):
                scene.outcomes[name, ref] = list(self.state)
            case core.Halt(reason, cause):
                scene.halts[name], scene.causes[name] = reason, cause


class Scene(World):
    """A name is an address, and its first letter is the node id.

    A test may call the replicas in `up` directly. Their hosts act only in `run` and `serve`.
    """

    new_identity = staticmethod(random_identity)  # tests mix the journals of several scenes

    def __init__(self, seed=1, conditions=INSTANT, **options):
        super().__init__(seed, conditions, **options)
        self.halts, self.causes, self.refusals, self.outcomes = {}, {}, {}, {}
        self.changes, self.serving = defaultdict(list), None

    @property
    def up(self):
        return {host.name: host.replica for host in self.running()}

    @property
    def states(self):
        return {name: host.state for name, host in self.hosts.items()}

    def start(self, name, members=None, kind=Replica, lease=False, **options):
        """Start or restart a replica with these arguments."""
        if not self.hosts and self.journals[name]:
            disk = read_disk(self.journals[name])
            self.results.note_import(disk.snapshot_data, disk.log.base.index)
        host = self.hosts.get(name) or self.add(_Actor(self, name))
        host.crash()
        host.id, host.kind, host.members = name[0], kind, members and addresses(members)
        host.options = {"limits": core.Limits(trailing_entries=0, lease=lease), **options}
        host.boot()

    def stop(self, *names):
        for name in names:
            self.hosts[name].crash()

    def run(self, seconds, until=None):
        for host in self.running():
            host.pump()
        super().run(seconds, until)

    def serve(self, name):
        """Let one host do its work. Its packets arrive, but the other hosts do nothing yet."""
        self.serving = self.hosts[name]
        self.run(0)
        self.serving = None

    def check_refusal(self, sender, process, receiver, error):
        super().check_refusal(sender, process, receiver, error)
        self.refusals[receiver.name] = str(error)

    def leaders(self):
        return [name for name, one in self.up.items() if one.server.leader == name]

    def commits(self, name, command=b"x"):
        ref = self.up[name].propose(command, self.now)
        self.run(0.2)
        return isinstance(self.outcomes.get((name, ref)), core.Committed)

    def compact(self):
        for host in self.running():
            host.take_snapshot()
        self.run(0.1)

    def forget_origins(self):
        """Restart every member from a journal without an origin, as release 0.3.0 wrote them."""
        for name in list(self.up):
            disk = replace(decode_journal(self.journals[name]), origin=0)
            self.hosts[name].store(encode_image(disk))
            self.start(name)
        self.run(3)

    def change(self, voters, learners="", seconds=2):
        """Change to these members, and start those that are new."""
        for name in sorted({*voters, *learners} - self.up.keys()):
            self.start(name)
        (leader,) = self.leaders()
        change_to(self.up[leader], addresses(voters), self.now, learners=addresses(learners))
        self.run(seconds)
        assert self.up[voters[0]].server.configuration.electors == tuple(voters)

    def add_learner(self, name):
        (leader,) = set(self.leaders()) - {name}
        voters = addresses(self.up[leader].server.configuration.voters)
        change_to(self.up[leader], voters, self.now, learners=addresses(name))
        self.run(3)


def hide_tables(monkeypatch):
    """Make the members draw no token, and show and store no table, so only their entries tell."""
    passport_for, create, take = Gate.passport_for, HistoryKeeper.__init__, HistoryKeeper.take
    monkeypatch.setattr(HistoryKeeper, "take", lambda keeper: take(keeper) and NO_HISTORY)
    monkeypatch.setattr(
        Gate, "passport_for", lambda *given: replace(passport_for(*given), leaderships=())
    )
    monkeypatch.setattr(HistoryKeeper, "__init__", lambda *given: create(*given[:-1], lambda: 0))


def working(names="abc", *, is_checked=True, **options):
    cluster = Scene(is_checked=is_checked)
    for name in names:
        cluster.start(name, names, **options)
    cluster.run(3)
    assert cluster.commits(*cluster.leaders(), b"first")
    return cluster


def ask(cluster, name, method, *arguments, **options):
    replica = cluster.up[name]
    request = partial(change_to, replica) if method == "change_to" else getattr(replica, method)
    ref = request(*arguments, cluster.now, **options)
    cluster.outcomes.pop((name, ref), None)
    cluster.run(0.2)
    return cluster.outcomes.get((name, ref))


def led_by(cluster, name):
    ask(cluster, *cluster.leaders(), "transfer_leadership", name)
    assert cluster.leaders() == [name]
    return cluster


def split(cluster, side):
    cluster.passes = lambda source, target, _: (source in side) == (target in side)


def commands_in(journal):
    return [
        command
        for item in replay_journal(journal)
        for command in (item.data.split() if isinstance(item, RestoreState) else [item.command])
    ]


def restart(cluster, names, journals=None, seconds=3):
    for name in names:
        cluster.journals[name] = (journals or cluster.journals)[name]
        cluster.start(name)
    cluster.run(seconds)


def write(cluster, side, count=1, command=b"x"):
    (leader,) = set(cluster.leaders()) & set(side)
    for _ in range(count - 1):
        cluster.up[leader].propose(command, cluster.now)
    assert cluster.commits(leader, command)


def assert_serves(cluster, side):
    assert not cluster.halts.keys() & set(side)
    write(cluster, side, command=b"last")
    for name in side:
        assert {b"paid", b"last"} <= set(cluster.states[name])
        assert not cluster.up[name].refused_peers.keys() & set(side)


def grown(before, after, *, with_learners=False, reuses_term=False):
    """Return a cluster that has grown and then committed a write, and its earlier journals."""
    cluster, added = working(before), after.removeprefix(before)
    older = dict(cluster.journals)
    if with_learners:
        cluster.change(before, added)
        older = dict(cluster.journals)
    if reuses_term:  # One of the first majority leads the new term.
        first, last = before[: len(before) // 2 + 1], before[len(before) // 2 + 1 :]
        cluster.stop(*last)
        restart(cluster, first)
        restart(cluster, last, seconds=0.5)
    cluster.change(before, added)
    cluster.change(after)
    write(cluster, after, command=b"paid")
    return cluster, older
