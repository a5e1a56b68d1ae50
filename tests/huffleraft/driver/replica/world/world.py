"""The time and the network that the hosts share, and the observer that checks them."""

from collections import Counter, defaultdict
from functools import partial
from math import inf
from random import Random

from huffleraft import core
from huffleraft.driver import DecodeError
from huffleraft.driver.replica.packets import ChunkReceived, decode_packet
from tests.huffleraft.driver.replica.world.conditions import STEADY, happens
from tests.huffleraft.driver.replica.world.host import Host
from tests.huffleraft.driver.replica.world.results import Results
from tests.verification.observer.cluster import ClusterObserver, RecordingObserver
from tests.verification.timeline import Timeline


class World(Timeline):
    """A world that has no hosts yet. The same *seed* and the same calls give the same run.

    - *conditions* has the delays and the failures of links and disks.
    - Each host's clock runs at one of the *clock_rates*.
    - Snapshot files are real files in *folder*, or are kept in memory without one.
    - With a folder for *recordings*, `observer.finish` also runs the conformance check.
    - Without *is_checked*, nothing is checked. A test needs that if it breaks a rule on purpose.
    """

    def __init__(
        self,
        seed,
        conditions,
        *,
        limits=None,
        clock_rates=(1,),
        folder=None,
        recordings=None,
        is_checked=True,
    ):
        super().__init__(0.0)
        self.rng, self.conditions, self.limits = Random(seed), conditions, limits or core.Limits()
        self.clock_rates, self.folder, self.is_checked = clock_rates, folder, is_checked
        kind = ClusterObserver if is_checked else RecordingObserver
        self.observer = kind("hosts", recordings=recordings)
        self.watcher, self.results, self.reached = self.observer.watcher, Results(self), Counter()
        self.checks_packets = False  # this decodes the sender's whole journal after each write
        self.imported = b""  # the state with which the cluster has started
        self.history, self.acknowledged = [], 0  # the applied commands; how many have a reply
        self.after_step = lambda _host: None

        self.hosts, self.strangers = {}, {}  # by name; a stranger runs under a host's node id
        self.listeners = {}  # the name of the machine at each address
        self.journals = defaultdict(bytes)  # by the name of the machine
        self.latest_journals = {}  # by node id, as the member itself has left them

        self.cuts = set()  # the links (source, target) that lose every packet
        self.blocked = {}  # the links that keep their packets, each with a list of deliveries
        self.isolated = None  # the host that loses its packets, even those in flight
        self.passes = None  # a filter, which gets each packet's source, target and body
        self.healed = set()  # the hosts whose disks and mutual links are `STEADY`
        self.bandwidth, self._busy_until = inf, {}

    def add(self, host):
        self.hosts[host.name], self.listeners[host.address] = host, host.name
        return host

    def machine(self, name):
        return self.hosts.get(name) or self.strangers[name]

    def running(self):
        return [host for host in self.hosts.values() if host.process]

    def leading(self):
        """Return the hosts that consider themselves leaders."""
        return [host for host in self.running() if host.server.leader == host.id]

    def newest_leader(self):
        return max(self.leading(), key=lambda host: host.server.current_term, default=None)

    @property
    def has_guarantees(self):
        """Whether the members' results must be right."""
        return self.is_checked and not self.observer.is_misled

    def until(self, condition, seconds=10, step=0.005):
        end = self.now + seconds
        while not condition():
            assert self.now < end, "the condition never became true"
            self.run(step)

    def choose(self, choices):
        return self.rng.choice(choices) if len(choices) > 1 else choices[0]

    def new_identity(self):
        return self.rng.randrange(1, 1 << 63)

    def read_clock(self):
        """Return the time for a recorder."""
        return self.now

    def conditions_of(self, *names):
        return STEADY if self.healed.issuperset(names) else self.conditions

    def links_around(self, side):
        """Return the links, in both directions, between the names in *side* and the other hosts."""
        others = [name for name in self.hosts if name not in side]
        return [link for a in side for b in others for link in ((a, b), (b, a))]

    def send(self, source, target, data):
        """Queue a packet on its link."""
        link, sender, receiver = (source, target), self.machine(source), self.machine(target)
        if link in self.cuts or (self.passes and not self.passes(*link, decode_packet(data).body)):
            return
        deliver = partial(self._deliver, sender, sender.process, receiver, data)
        if link in self.blocked:
            self.blocked[link].append(deliver)
            return
        start = max(self.now, self._busy_until.get(link, 0))
        self._busy_until[link] = start + len(data) / min(self.bandwidth, receiver.bandwidth)
        wait = self._busy_until[link] - self.now
        receiver.bytes_received += len(data)
        receiver.longest_wait = max(receiver.longest_wait, wait)
        wait += sender.latency + receiver.latency
        if jitter := sender.jitter + receiver.jitter:
            wait += self.rng.uniform(0, jitter)
        if not happens(sender.loss + receiver.loss, self.rng):
            conditions = self.conditions_of(*link)
            for _ in range(self.choose(conditions.copies)):
                self.after(wait + conditions.draw(conditions.link, self.rng), deliver)

    def _deliver(self, sender, process, receiver, data):
        if receiver.process and self.isolated not in (sender.name, receiver.name):
            receiver.do(self._receive, sender, process, receiver, data)

    def _receive(self, sender, process, receiver, data):
        try:
            receiver.receive(data)
        except DecodeError as error:
            self.reached["a refused packet"] += 1
            self.check_refusal(sender, process, receiver, error)
        else:
            if isinstance(receiver, Host):
                self._note_transfer(process.server, receiver.server, data)

    def _note_transfer(self, peer, leader, data):
        """Show the watcher the acknowledgements of chunks, which cause no step."""
        is_receiving = peer.id in leader.streams
        is_storing = peer.snapshot and peer.disk.snapshot_index < peer.snapshot.id.index
        if (is_receiving or is_storing) and type(body := decode_packet(data).body) is ChunkReceived:
            leadership = self.watcher.leaderships[leader.id, body.term]
            if is_receiving:
                leadership.note_bytes(peer.id, body.index, body.received)
            else:
                leadership.note_sign_of_life(peer.id)

    def check_refusal(self, sender, process, receiver, error):
        """Check that *receiver* may refuse a packet from this *process* of *sender*."""
        what = f"{receiver.name} refused the healthy {sender.name}: {error}"
        self.observer.require_not_intact(what, process, receiver.process)
        assert self.observer.has_impostors or not self.is_checked, what
