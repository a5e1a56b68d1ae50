"""Runs two servers with a cache in Redis before PostgreSQL. See docs/jepsen-lite/workloads.md."""

import sys
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path

from jepsen_lite import Role, Target
from jepsen_lite.targets.services import PostgresService, RedisService

SERVER = Path(__file__).resolve().with_name("server.py")
POSTGRES, REDIS = PostgresService(), RedisService()


class Client:
    def __init__(self, node):
        self.connection = HTTPConnection(node.host, node.public["client"], timeout=5)
        self.connection.connect()

    def request(self, method, path):
        self.connection.request(method, path)
        response = self.connection.getresponse()
        body = response.read().decode()
        if response.status != HTTPStatus.OK:
            raise ConnectionError(body)
        return body

    def setup(self, workload):
        self.request("POST", "/tables")

    def read(self, key):
        return self.request("GET", f"/{key}") or None

    def write(self, key, value):
        self.request("PUT", f"/{key}?value={value}")

    def close(self):
        self.connection.close()


class RedisCache(Target):
    """With `--option retry=false`, an invalidation that fails is forgotten."""

    workload = "eventual-register"
    rate = 50
    roles = (
        Role("database", clients=False, failover=False),
        Role("cache", clients=False, failover=False),
        Role("app", nodes=2, after=("database", "cache")),
    )

    def __init__(self, retry=True):
        self.flags = [] if retry else ["--no-retry"]

    def prepare(self, me, nodes):
        if me.role == "database":
            POSTGRES.prepare(me)

    def commands(self, me, nodes):
        port = str(me.listen["client"])
        if me.role == "database":
            return POSTGRES.commands(me)
        if me.role == "cache":  # A snapshot would bring back values that have been invalidated.
            return [["redis-server", "--bind", me.host, "--port", port, "--save", ""]]
        return [[sys.executable, str(SERVER), me.host, port, *self.flags]]

    def environment(self, me):
        if me.role != "app":
            return POSTGRES.environment(me)
        urls = {"DATABASE_URL": POSTGRES.url(me.peers[0]), "REDIS_URL": REDIS.url(me.peers[1])}
        return POSTGRES.environment(me) | urls

    def client(self, node):
        return Client(node)

    def version(self):
        return f"PostgreSQL {POSTGRES.version()}, Redis {REDIS.version()}"
