"""Redis with Sentinel. Each node runs a server and a Sentinel.

See docs/defects.md. To try it:

    jepsen-lite run --target redis --time-limit 10
    jepsen-lite run --target redis --nodes 1 --option repair=true --faults power-loss
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from jepsen_lite import Node, Refused
from jepsen_lite.target import MajorityTarget
from jepsen_lite.targets.installed import find_program, missing_library, version_of

try:
    import redis
    from redis.backoff import NoBackoff
    from redis.retry import Retry
except ImportError:
    raise missing_library("redis") from None

APPENDFSYNC = ("always", "everysec", "no")

SERVER = """\
bind {me.host}
protected-mode no
port {me.listen[server]}
replica-announce-ip {me.host}
replica-announce-port {me.public[server]}
appendonly yes
appendfsync {appendfsync}
repl-diskless-sync-delay 0
"""

SENTINEL = """\
bind {me.host}
protected-mode no
port {me.listen[sentinel]}
sentinel announce-ip {me.host}
sentinel announce-port {me.public[sentinel]}
sentinel monitor main {first.host} {first.public[server]} {quorum}
sentinel down-after-milliseconds main 2000
sentinel failover-timeout main 4000
"""

REPAIR_AND_START = """\
for log in appendonlydir/*.incr.aof appendonly.aof; do
    if [ -s "$log" ]; then echo y | "$0" --fix "$log"; fi
done
exec "$@"
"""


class Client:
    """Asks the Sentinel of its node for the primary before every request."""

    def __init__(self, node: Node) -> None:
        self._sentinel = _connect(node.host, node.public["sentinel"])
        self._servers: dict[tuple[str, int], Any] = {}

    def add(self, element: int) -> None:
        self._send("SADD", "set", element)

    def elements(self) -> list[int]:
        return [int(element) for element in self._send("SMEMBERS", "set")]

    def read(self, key: str) -> Any:
        return self._send("GET", key)

    def write(self, key: str, value: str) -> None:
        self._send("SET", key, value)

    def _send(self, *command: object) -> Any:
        try:
            address = _address(self._sentinel.sentinel_master("main"))
            if address not in self._servers:
                self._servers[address] = _connect(*address)
            if self._servers[address].role()[0] != "master":
                raise Refused("the Sentinel named a replica")
        except redis.RedisError as error:
            raise Refused(error) from error  # The command has not been sent.
        return self._servers[address].execute_command(*command)

    def close(self) -> None:
        for connection in (self._sentinel, *self._servers.values()):
            connection.close()


class Redis(MajorityTarget):
    """One primary and its replicas, with automatic failover.

    *appendfsync* is the server's setting of that name. *folder* holds the version to test.
    *repair* runs `redis-check-aof --fix` before each start, because Redis refuses a log in which a
    power loss has left zeros.
    """

    ports = ("server", "sentinel")
    workload = "set"
    faults = ("isolate-leader",)
    rate = 50
    fault_seconds = 6
    failover_seconds = 60  # A Sentinel starts no failover for 30 s after a pause or a clock jump.
    recovery_seconds = 60
    _appendfsync = "everysec"  # These defaults serve a subclass that has its own constructor.
    _folder: Path | None = None
    _repair = False

    def __init__(
        self, appendfsync: str = "everysec", folder: Path | None = None, repair: bool = False
    ) -> None:
        if appendfsync not in APPENDFSYNC:
            raise ValueError(f"appendfsync must be one of {', '.join(APPENDFSYNC)}")
        self._appendfsync = appendfsync
        self._folder = folder
        self._repair = repair

    def version(self) -> str:
        return version_of(self._program())

    def prepare(self, me: Node, nodes: Sequence[Node]) -> None:
        """Write the configuration only once, because both programs store their state in it."""
        first, *replicas = nodes
        self._replicas = len(replicas)
        server = SERVER.format(me=me, appendfsync=self._appendfsync)
        if me in replicas:
            server += f"replicaof {first.host} {first.public['server']}\n"
        sentinel = SENTINEL.format(me=me, first=first, quorum=len(nodes) // 2 + 1)
        for node in replicas:  # A Sentinel would take ten seconds to discover them.
            sentinel += f"sentinel known-replica main {node.host} {node.public['server']}\n"
        (me.dir / "server.conf").write_text(server)
        (me.dir / "sentinel.conf").write_text(sentinel)

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        server = [self._program(), "./server.conf"]
        if self._repair:
            checker = find_program("redis-check-aof", "redis-tools", chosen=self._folder)
            server = ["sh", "-c", REPAIR_AND_START, checker, *server]
        return [server, [self._program(), "./sentinel.conf", "--sentinel"]]

    def client(self, node: Node) -> Client:
        return Client(node)

    def ready(self, node: Node) -> bool:
        """Return whether the node's Sentinel knows its peers, and its primary has all replicas."""
        view = _view_of(node)
        with _connect(*_address(view)) as primary:
            replication = primary.info("replication")
        states = [one["state"] for one in replication.values() if isinstance(one, dict)]
        return bool(view["num-other-sentinels"] == states.count("online") == self._replicas)

    def leader(self, nodes: Sequence[Node]) -> Node | None:
        """Return the primary according to the Sentinel with the newest configuration."""
        primaries = {}
        for node in nodes:
            with suppress(redis.RedisError):
                view = _view_of(node)
                primaries[view["config-epoch"]] = _address(view)
        newest = primaries[max(primaries)] if primaries else None
        return next((node for node in nodes if (node.host, node.public["server"]) == newest), None)

    def _program(self) -> str:
        return find_program("redis-server", "redis-server", chosen=self._folder)


def _view_of(node: Node) -> Any:
    with _connect(node.host, node.public["sentinel"], timeout=1) as sentinel:
        return sentinel.sentinel_master("main")


def _address(view: Any) -> tuple[str, int]:
    return view["ip"], view["port"]


def _connect(host: str, port: int, timeout: float = 5) -> Any:
    no_retries = Retry(NoBackoff(), 0)  # A retry could apply one write twice.
    return redis.Redis(
        host, port, retry=no_retries, socket_timeout=timeout, decode_responses=True, protocol=2
    )
