"""A cluster of replicas whose disks and links take no time."""

from collections import defaultdict
from dataclasses import replace
from random import Random

from huffleraft import core
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    LeaderChanged,
    Replica,
    RestoreState,
    decode_journal,
    encode_image,
)
from huffleraft.driver.packets import decode_packet


def addresses(names):
    return {name: name for name in names}


class Cluster:
    """Replicas with instant disks and links. Each state is a list of commands.

    A name is an address, and its first letter is the node id.
    """

    def __init__(self, seed=1):
        self.now, self.random = 0.0, Random(seed)
        self.up, self.journals, self.states = {}, defaultdict(bytes), {}
        self.halts, self.causes, self.refusals, self.outcomes = {}, {}, {}, {}
        self.changes = defaultdict(list)
        self.passes = lambda *_: True

    def start(self, name, members=None, kind=Replica, lease=False, **options):
        self.states[name] = []
        self.up[name] = kind(
            name[0],
            self.journals[name],
            self.now,
            members=members and addresses(members),
            limits=core.Limits(trailing_entries=0, lease=lease),
            uniform=self.random.uniform,
            **options,
        )

    def run(self, seconds):
        for _ in range(round(seconds / 0.05)):
            end = self.now + 0.05
            while self.now < end:  # timers that expired together would split votes
                self.now = max(self.now, min([end, *(one.deadline for one in self.up.values())]))
                for replica in self.up.values():
                    replica.tick(self.now)
                while any([self.serve(name) for name in list(self.up)]):  # noqa: C419 - all of them
                    pass

    def serve(self, name):
        replica = self.up[name]
        while write := replica.next_write():
            self.journals[name] = write.data if write.replaces else self.journals[name] + write.data
            replica.written(write, self.now)
        packets = list(replica.outgoing())
        for target, packet in packets:
            if target in self.up and self.passes(name, target, decode_packet(packet).body):
                try:
                    self.up[target].receive(packet, self.now)
                except DecodeError as error:
                    self.refusals[target] = str(error)
        for result in replica.results():
            match result:
                case ApplyCommand(command):
                    self.states[name].append(command)
                case RestoreState(data):
                    self.states[name] = data.split()
                case LeaderChanged():
                    self.changes[name].append(result)
                case core.Reply(ref, outcome):
                    self.outcomes[name, ref] = outcome
                case core.ReadReady(ref):
                    self.outcomes[name, ref] = list(self.states[name])
                case core.Halt(reason, cause):
                    self.halts[name], self.causes[name] = reason, cause
                    del self.up[name]
        return bool(packets)

    def leaders(self):
        return [name for name, one in self.up.items() if one.server.leader == name]

    def commits(self, name, command=b"x"):
        ref = self.up[name].propose(command, self.now)
        self.run(0.2)
        return isinstance(self.outcomes.get((name, ref)), core.Committed)

    def compact(self):
        for name, replica in self.up.items():
            replica.take_snapshot(b" ".join(self.states[name]), self.now)
        self.run(0.1)

    def forget_origins(self):
        """Restart every member from a journal without an origin, as release 0.3.0 wrote them."""
        for name in list(self.up):
            self.journals[name] = encode_image(
                replace(decode_journal(self.journals[name]), origin=0)
            )
            self.start(name)
        self.run(3)

    def add_learner(self, name):
        (leader,) = set(self.leaders()) - {name}
        voters = addresses(self.up[leader].server.configuration.voters)
        self.up[leader].change_members(voters, self.now, learners=addresses(name))
        self.run(3)


def working(names="abc", **options):
    cluster = Cluster()
    for name in names:
        cluster.start(name, names, **options)
    cluster.run(3)
    assert cluster.commits(*cluster.leaders(), b"first")
    return cluster
