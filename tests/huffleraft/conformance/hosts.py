"""Simulated hosts for the three ways of embedding the core, each with faults to plant."""

import itertools
import json
from dataclasses import replace

from huffleraft import core
from huffleraft.conformance import Recorder
from huffleraft.core import Timer
from huffleraft.driver import (
    ApplyCommand,
    DecodeError,
    DiskImage,
    Driver,
    Replica,
    RestoreState,
    Timing,
    decode_message,
    encode_message,
)

INITIAL = {name: name for name in ("n1", "n2", "n3")}
RESULTS = core.Apply | core.Restore | core.Reply | core.ReadReady | core.Halt


class Host:
    """What all hosts share. A subclass has `boot`, `receive`, `tick`, `pump` and `server`."""

    def __init__(self, world, name):
        self.world, self.name, self.has = world, name, world.faults.__contains__
        self.members = INITIAL if name in INITIAL else None
        if self.has("other members") and name == "n3":
            self.members = {**INITIAL, "n3": "elsewhere"}
        self.timing = Timing()
        if self.has("other timing") and name == "n3":
            self.timing = Timing(heartbeat=0.05, election_min=0.1, election_max=0.2)
        self.recorder = None
        self.wipe()

    def wipe(self):
        self.disk = DiskImage.new(self.name, self.members)

    def now(self):
        if self.has("stopped clock"):
            return min(self.world.now, 2) if self.name == "n1" else self.world.now
        return self.world.now * (2 if self.has("fast clock") else 1)

    def start(self):
        world = self.world
        self.recorder = Recorder(
            world.directory, self.name, clock=world.stalling_clock, **self.recorder_options()
        )
        world.recorders.append(self.recorder)
        self.refs, self.applied, self.alarm = itertools.count(1), 0, None
        self.unsynced, self.is_writing = [], False
        self.boot()
        self.pump()

    def recorder_options(self):
        return {}

    def change_state(self, result):
        pass

    def next_disk(self):
        if not self.has("same boot") or not self.disk.boot:
            self.disk = self.disk.next_boot()
        return self.disk

    def crash(self):
        """Lose power. Some writes in flight reach the disk, although nobody reported them."""
        for write in self.unsynced[: self.world.rng.randint(0, len(self.unsynced))]:
            self.store(write)
        self.recorder = None

    def store(self, write):
        self.disk = self.disk.after(write)

    def later(self, delay, action):
        recorder = self.recorder
        self.world.after(delay, lambda: self.recorder is recorder and self.do(action))

    def do(self, action, *arguments):
        action(*arguments)
        if self.recorder:
            self.pump()

    def wake_at(self, deadline):
        if self.recorder and deadline != self.alarm:
            self.alarm = deadline
            self.later(max(0.001, deadline - self.now()), self.wake)

    def wake(self):
        self.alarm = None
        if not self.suffers("no tick"):
            self.tick()

    def suffers(self, fault):
        return self.has(fault) or self.has(f"{fault} on {self.name}")

    def report(self, method, value):
        if not self.suffers(f"no {method}"):
            getattr(self.recorder, method)(value)

    def send(self, to, data):
        if self.suffers("sends nothing"):
            return
        self.report("sent", data)
        self.world.send(self.name, to, data)

    def transmit(self, send):
        message = send.message
        if self.has("forged message") and isinstance(message, core.AppendEntriesRequest):
            message = replace(message, leader_commit=message.leader_commit + 1000)
            self.recorder.sent(message)
        if isinstance(send, core.SendSnapshot) and self.has("stream forgotten"):
            return
        self.send(send.to, encode_message(send.message))
        if isinstance(send, core.SendSnapshot):
            self.later(0.05, lambda: self.handle(core.SnapshotSent(send.to, ok=True)))

    def carry_out(self, results):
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
            self.change_state(result)
            if self.has("apply twice") and is_apply:
                self.report("carried_out", result)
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

    def leader_disconnected(self):
        pass

    @property
    def may_hold_lease(self):
        return self.world.limits.lease and not self.has("ignores leases")


class ReplicaHost(Host):
    server = property(lambda self: self.replica.server)

    def wipe(self):
        self.disk = b""

    def recorder_options(self):
        return {"state": self.state}

    def state(self):
        return json.dumps(self.commands).encode()

    def change_state(self, result):
        if isinstance(result, RestoreState) and not self.has("restore ignored"):
            self.commands = json.loads(result.data)
        elif isinstance(result, ApplyCommand):
            if self.has("snapshot within apply"):
                self.snapshot()
            command = result.command.decode() + self.name * self.suffers("not deterministic")
            if self.has("applies in the background"):
                self.later(self.world.delay(), lambda: self.commands.append(command))
            else:
                self.commands.append(command)

    def boot(self):
        if not self.disk or not self.has("state survives"):
            self.commands = []
        self.replica = Replica(
            self.name,
            self.disk,
            self.now(),
            members=self.members,
            cluster="typo" if self.suffers("other cluster") else "",
            last_applied=5 if self.disk and self.has("claims applied") else 0,
            timing=self.timing,
            limits=self.world.limits,
            uniform=self.world.rng.uniform,
            observer=self.recorder,
        )

    def store(self, write):
        self.disk = write.data if write.replaces else self.disk + write.data

    def pump(self):
        if not self.unsynced and (write := self.replica.next_write()):
            self.unsynced = [write]
            self.later(self.world.delay(), self.finish_write)
            if self.has("written early"):
                self.replica.written(write, self.now())
        for address, data in self.replica.outgoing():
            self.send(address, data)
        if self.has("snapshot before apply"):
            results = list(self.replica.results())
            self.snapshot()
            self.carry_out(results)
        if self.has("snapshot within apply"):
            for result in self.replica.results():
                self.carry_out([result])
        self.carry_out(list(self.replica.results()))
        self.wake_at(self.replica.deadline)

    def finish_write(self):
        self.store(write := self.unsynced.pop())
        self.report("synced", write)
        if not self.has("written early") and not self.suffers("no written"):
            self.replica.written(write, self.now())

    def tick(self):
        self.replica.tick(self.now())

    def receive(self, data):
        try:
            self.replica.receive(data, self.now())
        except DecodeError:  # both sides of such a mismatch report it
            names = self.name, *self.replica.refused_peers
            assert self.has("other cluster") or any(
                self.has(f"other cluster on {name}") for name in names
            )

    def propose(self, command):
        self.replica.propose(command, self.now())

    def read(self, lease):
        self.replica.read(self.now(), lease=lease)

    def snapshot(self):
        self.replica.take_snapshot(self.state(), self.now())

    def change_members(self, voters, learners):
        voters, learners = ({one: one for one in sorted(ids)} for ids in (voters, learners))
        self.replica.change_members(voters, self.now(), learners=learners)

    def transfer(self):
        self.replica.transfer_leadership(None, self.now())

    def fail(self):
        self.replica.write_failed("the disk failed", self.now())
        self.propose(b"refused by the replica, without a step")


class DriverHost(Host):
    server = property(lambda self: self.driver.server)

    def boot(self):
        self.driver = Driver(
            self.next_disk(),
            self.now(),
            last_applied=self.disk.log.last_index if self.has("claims applied") else 0,
            timing=self.timing,
            limits=self.world.limits,
            uniform=self.world.rng.uniform,
            observer=self.recorder,
        )

    def pump(self):
        if batch := self.driver.next_batch():
            self.unsynced = list(batch.writes)
            self.later(self.world.delay(), lambda: self.finish_write(batch))
        for effect in self.driver.outgoing():
            if not isinstance(effect, core.ConfigurationChanged):
                self.transmit(effect)
        self.carry_out(list(self.driver.results()))
        self.wake_at(self.driver.deadline)

    def finish_write(self, batch):
        if self.suffers("error swallowed") and self.world.now > 2:
            return
        self.disk, self.unsynced = self.disk.after(*batch.writes), []
        self.report("synced", batch)
        self.driver.written(batch)

    def tick(self):
        self.driver.tick(self.now())

    def handle(self, event):
        self.driver.handle(event, self.now())

    def leader_disconnected(self):
        self.driver.leader_disconnected(self.now(), may_hold_lease=self.may_hold_lease)


class StepHost(Host):
    """Calls `recover` and `step`, and tells the recorder its clock readings."""

    gives_now = True

    def boot(self):
        disk, now = self.next_disk(), self.now()
        self.timers, self.held, self.durable = [], [], 0
        entries = disk.log.between(1, disk.log.last_index)
        stored = disk.vote, disk.snapshot, disk.log.base, entries
        self.server, effects = self.recorder.recover(
            self.name, disk.boot, self.world.limits, *stored, 0, now=now if self.gives_now else None
        )
        self.perform(effects, now)

    def tick(self):
        """Deliver the expired timers, and return the time at which none was left."""
        while self.recorder and self.timers and min(self.timers)[0] <= self.now():
            self.timers.remove(earliest := min(self.timers))
            self.step(core.TimerExpired(Timer(earliest[1])), self.now())
        return self.now()

    def wake(self):
        if self.has("late timers") and self.world.now > 3 and self.world.rng.random() < 0.1:
            self.later(1, super().wake)
            self.wake_at = lambda _: None
        else:
            super().wake()

    def handle(self, event):
        now = self.now() if self.has("late timers") else self.tick()
        if self.recorder:
            self.step(event, now)

    def step(self, event, now):
        new, effects = self.recorder.step(self.server, event, now=now if self.gives_now else None)
        if self.has("stale state") and isinstance(event, core.ClientRequested):
            return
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
                    started = now if self.gives_now else self.now()
                    self.timers.append((started + self.duration(timer), timer.value))
                case core.CancelTimer(timer) if not self.has("no cancel"):
                    self.cancel(timer)
        self.carry_out([effect for effect in effects if isinstance(effect, RESULTS)])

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
            self.later(self.world.delay(), self.finish_write)
            if self.has("persisted early"):
                self.handle(core.Persisted(self.unsynced[0].write))
        if self.timers:
            self.wake_at(min(self.timers)[0])

    def finish_write(self):
        self.store(write := self.unsynced.pop(0))
        if self.has("writes overtake") and self.unsynced:
            self.report("synced", self.unsynced[0])
        self.report("synced", write)
        self.durable, self.is_writing = write.write, False
        self.handle(core.Persisted(write.write))

    def leader_disconnected(self):
        if not self.may_hold_lease and self.server.leader not in (None, self.name):
            if not self.has("no leader_disconnected"):
                self.recorder.leader_disconnected()
            soon = {"stickiness": self.now() + 0.2, "election": self.now() + 0.3}
            self.timers = [(min(at, soon.get(name, at)), name) for at, name in self.timers]


class PlainStepHost(StepHost):
    """Like a host whose timers are callbacks, it has no clock readings to give."""

    gives_now = False
