"""Simulated hosts that write JSON lines, as the host of a port does."""

import itertools
import json
from dataclasses import replace

from huffleraft import core
from huffleraft.compare.protocol import Start, Step
from huffleraft.conformance import lines, records
from huffleraft.driver import decode_message
from huffleraft.scripts.injected import brief_json
from huffleraft.scripts.json_forms import form_of
from tests.huffleraft.conformance.hosts import StepHost


class LineWriter:
    """Has the methods of a `Recorder`. *slip* changes the effects of each step."""

    def __init__(self, directory, node, clock, slip=None, salt=""):
        paths = (directory / f"{node}.{start:04}.jsonl" for start in itertools.count(1))
        directory.mkdir(exist_ok=True)
        self.file = next(path for path in paths if not path.exists()).open("x", encoding="utf-8")
        self.clock, self.slip, self.salt, self.state = clock, slip, salt, ""
        self.close = self.file.close

    def write(self, line, effects=(), now=None):
        data = form_of(lines.Line).encode(line)
        data |= {"effects": form_of(tuple[core.Effect, ...]).encode(effects), "now": now}
        print(json.dumps(json.loads(brief_json(data)) | {"time": self.clock()}), file=self.file)

    def recover(self, *arguments, now):
        server, effects = core.recover(*arguments)
        self.write(Start(1, *arguments), effects, now)
        return server, effects

    def step(self, server, event, *, now):
        server, effects = core.step(server, event)
        effects = tuple(map(self.slip, effects)) if self.slip else effects
        self.write(Step(server.id, event), effects, now)
        return server, effects

    def synced(self, write):
        self.write(lines.Synced(write.write))

    def sent(self, message):
        self.write(lines.Sent(decode_message(message) if type(message) is bytes else message))

    def carried_out(self, effect):
        """Report the state of a machine that keeps only its latest command."""
        self.write(lines.CarriedOut(effect, self.state))
        if isinstance(effect, core.Restore):
            self.state = ""
        for entry in effect.entries if isinstance(effect, core.Apply) else ():
            if isinstance(entry.payload, bytes):
                self.state = entry.payload.hex() + self.salt

    def leader_disconnected(self):
        self.write(records.LeaderDisconnected())


def without_after(effect):
    return replace(effect, after=None) if isinstance(effect, core.Send) else effect


class LinesHost(StepHost):
    def new_process(self):
        process, world = super().new_process(), self.world
        slip = without_after if self.has("port omits after") else None
        salt = "!" * self.suffers("not deterministic")
        directory = world.observer.recordings
        process.recorder = LineWriter(directory, self.name, world.read_clock, slip, salt)
        return process


class PlainLinesHost(LinesHost):
    """It writes no `now`."""

    gives_now = False
