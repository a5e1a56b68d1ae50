"""Runs two Celery workers on Redis. See docs/jepsen-lite/background-jobs.md."""

import json
import os
import re
import sys
from pathlib import Path

import celery
import redis

from jepsen_lite import Role, Target
from jepsen_lite.targets.services import RedisService

HERE = Path(__file__).resolve().parent
REDIS = RedisService()


class Client:
    def __init__(self, broker):
        # CELERY_* variables would override the app's broker, and supply what is not set here.
        self.app = celery.Celery(loader="app", set_as_current=False)
        self.app.backend_cls = "disabled"
        self.app.config_from_object({"task_ignore_result": True})
        self.broker = self.app.connection_for_write(REDIS.url(broker))
        self.redis = redis.Redis.from_url(REDIS.url(broker), socket_timeout=5)
        self.files = {worker.name: worker.dir / "finished" for worker in broker.peers}

    def submit(self, job):
        self.app.send_task(
            "tasks.work", [job], task_id=str(job), retry=False, connection=self.broker
        )

    def finished(self):
        texts = {name: file.read_text() for name, file in self.files.items()}
        return {name: map(int, re.findall(r"<(\d+)>", text)) for name, text in texts.items()}

    def pending(self):
        queued, taken = self.redis.pipeline().lrange("celery", 0, -1).hvals("unacked").execute()
        messages = [*map(json.loads, queued), *(json.loads(one)[0] for one in taken)]
        return [int(message["headers"]["id"]) for message in messages]

    def close(self):
        self.broker.release()
        self.app.close()
        self.redis.close()


class CeleryJobs(Target):
    workload = "jobs"
    roles = (
        Role("broker", failover=False),
        Role("worker", nodes=2, clients=False, after="broker"),
    )
    expected_failures = ("crash",)
    thorough_faults = ("clock-jump",)

    def prepare(self, me, nodes):
        (me.dir / "finished").touch()

    def commands(self, me, nodes):
        if me.role == "broker":
            return REDIS.commands(me)
        app = [sys.executable, "-m", "celery", "--app", "tasks", "--broker", REDIS.url(nodes[0])]
        return [[*app, "worker", "--hostname", me.name, "--concurrency", "1", "--loglevel", "info"]]

    def environment(self, me):
        removed = {name: None for name in os.environ if name.startswith("CELERY_")}
        return removed | {"PYTHONPATH": os.pathsep.join([str(HERE), *sys.path])}

    def client(self, node):
        return Client(node)

    def version(self):
        return celery.__version__
