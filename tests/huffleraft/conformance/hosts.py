"""Simulated hosts for the three ways of embedding the core, each with faults to plant."""

import itertools
from dataclasses import replace

from huffleraft import core
from huffleraft.core import Timer
from huffleraft.driver import (
    ApplyCommand,
    DiskImage,
    Driver,
    RestoreState,
    Timing,
    decode_message,
    encode_message,
)
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.world import Host, Machine

INITIAL = {name: name for name in ("n1", "n2", "n3")}
RESULTS = core.Apply | core.Restore | core.Reply | core.ReadReady | core.Halt


class Fallible(Machine):
    """The faults that any kind of host can have."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.has = world.faults.__contains__
        self.members = INITIAL if name in INITIAL else None
        if self.has("other members") and name == "n3":
            self.members = {**INITIAL, "n3": "elsewhere"}
        self.timing = Timing()
        if self.has("other timing") and name == "n3":
            self.timing = Timing(heartbeat=0.05, election_min=0.1, election_max=0.2)

    def clock(self):
        if self.has("stopped clock"):
            return min(self.world.now, 2) if self.name == "n1" else self.world.now
        return self.world.now * (2 if self.has("fast clock") else 1)

    def new_process(self, **options):
        self.world.processes.append(super().new_process(**options))
        return self.process

    def wake_at(self, deadline):
        """Sleep for at least a millisecond, so that time passes for a host that is stuck."""
        if self.process and deadline != self.alarm:
            self.alarm = deadline
            self.later(max(0.001, deadline - self.clock()), self.wake)

    def wake(self):
        self.alarm = None
        if not self.suffers("no tick"):
            self.tick()

    def suffers(self, fault):
        return self.has(fault) or self.has(f"{fault} on {self.name}")

    def report(self, method, value):
        if not self.suffers(f"no {method}"):
            super().report(method, value)

    def send(self, to, data):
        if not self.suffers("sends nothing"):
            super().send(to, data)

    def carry_out_all(self, results):
        if self.has("reply first"):
            results.sort(key=lambda one: not isinstance(one, core.Reply))
        if self.has("read first"):
            results.sort(key=lambda one: not isinstance(one, core.ReadReady))
        for result in results:
            is_apply = isinstance(result, ApplyCommand | core.Apply)
            if self.has("apply skipped") and is_apply and self.world.rng.random() < 0.2:
                continue
            if self.has("command changed") and isinstance(result, ApplyCommand):
                result = replace(result, command=b"other")  # noqa: PLW2901
            self.report("carried_out", result)
            self.carry_out(result)
            if self.has("apply twice") and is_apply:
                self.report("carried_out", result)

    def leader_disconnected(self):
        pass


class ReplicaHost(Fallible, Host):
    """The world's own host, with faults."""

    disk = Host.journal

    def boot(self):
        state = self.state
        self.options = {
            "cluster": "typo" if self.suffers("other cluster") else "",
            "last_applied": 5 if self.disk and self.has("claims applied") else 0,
        }
        super().boot()
        if self.has("state survives"):
            self.state = state

    def begin_write(self, write):
        super().begin_write(write)
        if self.has("written early"):
            self.is_disk_stalled = True
            super().confirm_write(write)

    def confirm_write(self, write):
        self.is_disk_stalled = False
        if not self.has("written early") and not self.suffers("no written"):
            super().confirm_write(write)

    def take_results(self):
        if self.has("snapshot before apply"):
            results = list(self.replica.results())
            self.snapshot()
            self.carry_out_all(results)
        if self.has("snapshot within apply"):
            for result in self.replica.results():
                self.carry_out_all([result])
        self.carry_out_all(list(self.replica.results()))

    def carry_out(self, result):
        if isinstance(result, ApplyCommand):
            if self.has("snapshot within apply"):
                self.snapshot()
            if self.suffers("not deterministic"):
                result = replace(result, command=result.command + self.name.encode())
            if self.has("applies in the background"):
                self.later(self.disk_delay(), super().carry_out, result)
                return
        if not (isinstance(result, RestoreState) and self.has("restore ignored")):
            super().carry_out(result)

    def snapshot(self):
        self.replica.take_snapshot(self.serialize(), self.clock(), index=self.replica.applied)

    def change_members(self, voters, learners):
        voters, learners = ({one: one for one in sorted(ids)} for ids in (voters, learners))
        change_to(self.replica, voters, self.clock(), learners=learners)

    def fail(self):
        self.replica.write_failed("the disk failed", self.clock())
        self.propose(b"refused by the replica, without a step")


class CoreHost(Fallible):
    """What the hosts of `Driver` and of `step` share. A subclass also has `handle`."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.disk = DiskImage.new(name, self.members)

    def start(self):
        self.new_process()
        self.refs, self.applied = itertools.count(1), 0
        self.unsynced, self.is_writing = [], False
        super().start()

    def next_disk(self):
        if not self.has("same boot") or not self.disk.boot:
            self.disk = self.disk.next_boot()
        return self.disk

    def crash(self):
        """Lose power. Some writes in flight reach the disk, although nobody reported them."""
        for write in self.unsynced[: self.world.rng.randint(0, len(self.unsynced))]:
            self.store(write)
        super().crash()

    def store(self, write):
        self.disk = self.disk.after(write)

    def transmit(self, send):
        message = send.message
        if self.has("forged message") and isinstance(message, core.AppendEntriesRequest):
            message = replace(message, leader_commit=message.leader_commit + 1000)
            self.process.recorder.sent(message)
        if isinstance(send, core.SendSnapshot) and self.has("stream forgotten"):
            return
        self.send(send.to, encode_message(send.message))
        if isinstance(send, core.SendSnapshot):
            self.later(0.05, lambda: self.handle(core.SnapshotSent(send.to, ok=True)))

    def carry_out(self, result):
        if isinstance(result, core.Apply):
            self.applied = result.entries[-1].index
        elif isinstance(result, core.Halt) and not self.has("ignores halt"):
            if self.has("applies after halt"):
                self.report("carried_out", ApplyCommand(b"late", 1000, None))
            self.crash()

    def receive(self, data):
        self.handle(core.Received(decode_message(data)))

    def propose(self, command):
        ref = 0 if self.has("same ref") else next(self.refs)
        self.handle(core.ClientRequested(((ref, command),)))

    def read(self, lease):
        self.handle(core.ReadRequested((next(self.refs),), lease))

    def snapshot(self):
        self.handle(core.SnapshotTaken(self.applied + self.has("snapshot ahead")))

    def change_members(self, voters, learners):
        pairs = [tuple((one, one) for one in sorted(ids)) for ids in (voters, learners)]
        self.handle(core.ConfigurationRequested(next(self.refs), *pairs))

    def transfer(self):
        self.handle(core.TransferRequested(next(self.refs)))

    def fail(self):
        self.handle(core.StorageFailed("the disk failed"))

    @property
    def may_hold_lease(self):
        return self.world.limits.lease and not self.has("ignores leases")


class DriverHost(CoreHost):
    server = property(lambda self: self.driver.server)

    def boot(self):
        self.driver = Driver(
            self.next_disk(),
            self.clock(),
            last_applied=self.disk.log.last_index if self.has("claims applied") else 0,
            timing=self.timing,
            limits=self.world.limits,
            uniform=self.world.rng.uniform,
            observer=self.process,
        )

    def pump(self):
        if batch := self.driver.next_batch():
            self.unsynced = list(batch.writes)
            self.later(self.disk_delay(), lambda: self.finish_write(batch))
        for effect in self.driver.outgoing():
            if not isinstance(effect, core.ConfigurationChanged):
                self.transmit(effect)
        self.carry_out_all(list(self.driver.results()))
        self.wake_at(self.driver.deadline)

    def finish_write(self, batch):
        if self.suffers("error swallowed") and self.world.now > 2:
            return
        self.disk, self.unsynced = self.disk.after(*batch.writes), []
        self.report("synced", batch)
        self.process.written(batch.writes[-1].write)
        self.driver.written(batch)

    def tick(self):
        self.driver.tick(self.clock())

    def handle(self, event):
        self.driver.handle(event, self.clock())

    def leader_disconnected(self):
        self.driver.leader_disconnected(self.clock(), may_hold_lease=self.may_hold_lease)


class StepHost(CoreHost):
    """Calls `recover` and `step`, and tells the recorder its clock readings."""

    gives_now = True

    def boot(self):
        disk, now = self.next_disk(), self.clock()
        self.timers, self.held, self.durable = [], [], 0
        entries = disk.log.between(1, disk.log.last_index)
        stored = disk.vote, disk.snapshot, disk.log.base, entries
        self.server, effects = self.process.recorder.recover(
            self.name, disk.boot, self.world.limits, *stored, 0, now=now if self.gives_now else None
        )
        self.world.observer.started(self.process, self.server, effects)
        self.perform(effects, now)

    def tick(self):
        """Deliver the expired timers, and return the time at which none was left."""
        while self.process and self.timers and min(self.timers)[0] <= self.clock():
            self.timers.remove(earliest := min(self.timers))
            self.step(core.TimerExpired(Timer(earliest[1])), self.clock())
        return self.clock()

    def wake(self):
        if self.has("late timers") and self.world.now > 3 and self.world.rng.random() < 0.1:
            self.later(1, super().wake)
            self.wake_at = lambda _: None
        else:
            super().wake()

    def handle(self, event):
        now = self.clock() if self.has("late timers") else self.tick()
        if self.process:
            self.step(event, now)

    def step(self, event, now):
        new, effects = self.process.recorder.step(
            self.server, event, now=now if self.gives_now else None
        )
        if self.has("stale state") and isinstance(event, core.ClientRequested):
            return
        self.world.observer.stepped(self.process, self.server, event, new, effects)
        self.server = new
        self.perform(effects, now)

    def perform(self, effects, now):
        for effect in effects:
            match effect:
                case core.Persist():
                    self.unsynced.append(effect)
                case core.Send() | core.SendSnapshot():
                    self.held.append(effect)
                case core.ResetTimer(timer):
                    if not self.has("reset keeps expiry"):
                        self.cancel(timer)
                    started = now if self.gives_now else self.clock()
                    self.timers.append((started + self.duration(timer), timer.value))
                case core.CancelTimer(timer) if not self.has("no cancel"):
                    self.cancel(timer)
        self.carry_out_all([effect for effect in effects if isinstance(effect, RESULTS)])

    def cancel(self, timer):
        self.timers = [one for one in self.timers if one[1] != timer.value]

    def duration(self, timer):
        seconds = self.timing.duration(timer, self.world.rng.uniform)
        if timer is Timer.ELECTION and self.has("short election"):
            return seconds / 5
        return seconds * 3 if timer is Timer.LEASE and self.has("long lease") else seconds

    def pump(self):
        held, self.held = self.held, []
        for send in held:
            if (send.after or 0) <= self.durable or self.has("send early"):
                self.transmit(send)
            else:
                self.held.append(send)
        if self.unsynced and not self.is_writing:
            self.is_writing = True
            self.later(self.disk_delay(), self.finish_write)
            if self.has("persisted early"):
                self.handle(core.Persisted(self.unsynced[0].write))
        if self.timers:
            self.wake_at(min(self.timers)[0])

    def finish_write(self):
        self.store(write := self.unsynced.pop(0))
        if self.has("writes overtake") and self.unsynced:
            self.report("synced", self.unsynced[0])
        self.report("synced", write)
        self.process.written(write.write)
        self.durable, self.is_writing = write.write, False
        self.handle(core.Persisted(write.write))

    def leader_disconnected(self):
        if not self.may_hold_lease and self.server.leader not in (None, self.name):
            if not self.has("no leader_disconnected"):
                self.process.recorder.leader_disconnected()
            soon = {"stickiness": self.clock() + 0.2, "election": self.clock() + 0.3}
            self.timers = [(min(at, soon.get(name, at)), name) for at, name in self.timers]


class PlainStepHost(StepHost):
    """Like a host whose timers are callbacks, it has no clock readings to give."""

    gives_now = False
