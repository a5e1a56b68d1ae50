"""Runs two workers of Taskiq or SAQ on Redis. See docs/defects.md."""

import os
import re
import sys
from importlib import import_module
from importlib.metadata import version
from pathlib import Path

from jepsen_lite import Role, Target
from jepsen_lite.targets.services import RedisService

HERE = Path(__file__).resolve().parent
REDIS = RedisService()


class Client:
    def __init__(self, broker, submit, close):
        self.submit, self.close = submit, close
        self.files = {worker.name: worker.dir / "finished" for worker in broker.peers}

    def finished(self):
        texts = {name: file.read_text() for name, file in self.files.items()}
        return {name: map(int, re.findall(r"<(\d+)>", text)) for name, text in texts.items()}


class OnRedis(Target):
    workload = "jobs"
    rate = 30
    roles = (
        Role("broker", failover=False),
        Role("worker", nodes=2, clients=False, after="broker"),
    )
    expected_failures = ("crash",)

    def __init__(self):
        sys.path.append(str(HERE))
        self.tasks = import_module(self.module)

    def prepare(self, me, nodes):
        (me.dir / "finished").touch()

    def commands(self, me, nodes):
        if me.role == "broker":
            return REDIS.commands(me)
        return [[sys.executable, "-m", *self.worker]]

    def environment(self, me):
        if me.role == "broker":
            return {}
        return {"PYTHONPATH": os.pathsep.join(sys.path), "BROKER": REDIS.url(me.peers[0])}

    async def client(self, node):
        return Client(node, *self.tasks.connect(REDIS.url(node)))

    def version(self):
        return version(self.package)


class Taskiq(OnRedis):
    package, module = "taskiq-redis", "taskiq_tasks"
    worker = ("taskiq", "worker", "taskiq_tasks:new_broker", "--workers", "1")


class Saq(OnRedis):
    package, module = "saq", "saq_tasks"
    worker = ("saq", "saq_tasks.settings")
