"""PostgreSQL and Redis as the dependencies of a target."""

import asyncio
import sys

import pytest

from jepsen_lite import Role, Target, TargetError
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.targets.services import PostgresService, RedisService

PROGRAMS = {
    "psycopg": "print(psycopg.connect(URL).execute('SHOW synchronous_commit').fetchone()[0])",
    "redis": "print(redis.Redis.from_url(URL).config_get('appendfsync')['appendfsync'])",
}


class Application(Target):
    """Connects once to its *service*, and logs how that syncs."""

    roles = (Role("store", clients=False), Role("app", after="store"))
    start_seconds = 120

    def __init__(self, service, library):
        self.service = service
        self.program = f"import os, {library}; URL = os.environ['URL']; {PROGRAMS[library]}"

    def prepare(self, me, nodes):
        if me.role == "store":
            self.service.prepare(me, nodes)

    def once(self, me, nodes):
        return [[sys.executable, "-c", self.program]] if me.role == "app" else []

    def commands(self, me, nodes):
        return self.service.commands(me, nodes) if me.role == "store" else [["sleep", 600]]

    def environment(self, me):
        return self.service.environment(me) | {"URL": self.service.url(me.peers[0])}

    def ready(self, node):
        return node.role == "app" or self.service.ready(node)


@pytest.mark.long
@pytest.mark.parametrize(
    "kind, library, syncs", [(PostgresService, "psycopg", "on"), (RedisService, "redis", "always")]
)
def test_a_service_is_reachable_at_its_url_once_it_is_ready(kind, library, syncs, tmp_path):
    pytest.importorskip(library)
    service = kind()
    try:
        service.version()
    except TargetError as error:
        pytest.skip(str(error))

    async def main():
        async with CommandCluster.start(Application(service, library), 2, tmp_path) as cluster:
            assert cluster.nodes["n2"].log.read_text() == f"{syncs}\n"
            await cluster.kill(["n1"])
            assert not service.ready(cluster.members["n1"])

    asyncio.run(main())
