"""Runs two workers on a queue in PostgreSQL. See docs/jepsen-lite/background-jobs.md."""

import sys
from pathlib import Path
from urllib.parse import urlsplit

from jepsen_lite import Role, Target
from jepsen_lite.targets.postgres import connect
from jepsen_lite.targets.services import PostgresService

WORKER = Path(__file__).resolve().with_name("worker.py")
SERVER = PostgresService()


class Client:
    def __init__(self, node):
        self.database = connect(node, urlsplit(SERVER.url(node)).password)
        self.database.autocommit = True

    def setup(self, workload):
        self.database.execute("CREATE TABLE IF NOT EXISTS queue (job int PRIMARY KEY)")
        self.database.execute("CREATE TABLE IF NOT EXISTS results (job int, worker text)")

    def submit(self, job):
        self.database.execute("INSERT INTO queue VALUES (%s)", [job])

    def finished(self):
        query = "SELECT worker, array_agg(job) FROM results GROUP BY worker"
        return dict(self.database.execute(query).fetchall())

    def pending(self):
        return [job for (job,) in self.database.execute("SELECT job FROM queue")]

    def close(self):
        self.database.close()


class PostgresJobs(Target):
    workload = "jobs-exactly-once"
    roles = (
        Role("database", failover=False),
        Role("worker", nodes=2, clients=False, after="database"),
    )

    def prepare(self, me, nodes):
        if me.role == "database":
            SERVER.prepare(me)

    def commands(self, me, nodes):
        if me.role == "database":
            return SERVER.commands(me)
        return [[sys.executable, str(WORKER), me.name]]

    def environment(self, me):
        url = SERVER.url(me.peers[0]) if me.role == "worker" else None
        return SERVER.environment(me) | {"DATABASE_URL": url}

    def client(self, node):
        return Client(node)

    def version(self):
        return SERVER.version()
