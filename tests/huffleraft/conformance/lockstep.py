"""Three replicas that take turns in simulated time, as in the manual, and record a run cheaply."""

from collections import deque

from huffleraft.conformance import Recorder
from huffleraft.driver import Replica

MEMBERS = {name: name for name in "abc"}


class Lockstep:
    """A recorded cluster. A test changes its attributes between calls of `run`."""

    def __init__(self, directory):
        self.directory, self.now = directory, 0.0
        self.commands_per_turn = 1
        self.results_per_turn = dict.fromkeys(MEMBERS, 1000)
        self.copies = 1
        """How often the network delivers each packet."""
        self.unreported = set()
        """The nodes whose hosts send without telling the recorder."""
        self.journals = dict.fromkeys(MEMBERS, b"")
        self.recorders, self.replicas, self.results = {}, {}, {}
        for name in MEMBERS:
            self.start(name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for recorder in self.recorders.values():
            recorder.close()

    def start(self, name):
        """Start or restart a node. The timeouts of `a` are the shortest, so it leads."""
        if name in self.recorders:
            self.recorders[name].close()
        self.recorders[name] = Recorder(self.directory, name, clock=lambda: self.now)
        self.results[name] = deque()
        self.replicas[name] = Replica(
            name,
            self.journals[name],
            self.now,
            members=MEMBERS,
            observer=self.recorders[name],
            uniform=lambda low, high: low if name == "a" else 2 * high,
        )

    def run(self, seconds):
        for _ in range(round(seconds * 10)):
            self.now += 0.1
            for name in MEMBERS:
                self._take_turn(name, self.replicas[name], self.recorders[name])

    def _take_turn(self, name, replica, recorder):
        replica.tick(self.now)
        for _ in range(self.commands_per_turn if replica.server.leader == name else 0):
            replica.propose(b"%.1f" % self.now, self.now)
        while write := replica.next_write():
            self.journals[name] = write.data if write.replaces else self.journals[name] + write.data
            recorder.synced(write)
            replica.written(write, self.now)
        for address, packet in replica.outgoing():
            if name not in self.unreported:
                recorder.sent(packet)
            for _ in range(self.copies):
                self.replicas[address].receive(packet, self.now)
        results = self.results[name]
        results.extend(replica.results())
        for _ in range(min(len(results), self.results_per_turn[name])):
            recorder.carried_out(results.popleft())
