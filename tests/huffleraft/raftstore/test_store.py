"""A single node: opening, invalid options, failing disks, the port, and closing."""

from __future__ import annotations

import math
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import anyio
import pytest

from huffleraft import MemoryHub, RaftStore
from huffleraft.errors import (
    ConfigurationInvalid,
    DataDirLocked,
    Halted,
    HuffleraftError,
    IdentityMismatch,
    InvalidKey,
    NoLeader,
    OutcomeUnknown,
    Overloaded,
    PortInUse,
    Stopping,
    StorageFailed,
    ValueTooLarge,
)
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT

pytestmark = pytest.mark.anyio


@pytest.fixture(params=["memory", "sqlite"])
def disk(request: pytest.FixtureRequest, tmp_path: Path) -> Path | MemoryDisk:
    return MemoryDisk() if request.param == "memory" else tmp_path / "data"


async def test_a_write_survives_a_restart(disk: Path | MemoryDisk) -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(disk, listen=None) as store:
            await store.set("k", b"v")
            first = store.node_id
        async with RaftStore.open(disk, listen=None) as store:
            found = await store.get("k")
            assert found
            assert found.value == b"v"
            assert (store.node_id, store.boot) == (first, 2)


async def test_the_status_reports_the_nodes_role_configuration_and_progress() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), node_id="n1", listen=None) as store:
            written = await store.set("k", b"v")
            status = await store.status(hash=True)

            assert status["id"] == "n1"
            assert status["role"] == "leader"
            assert status["leader"] == "n1"
            assert status["last_applied"] == status["commit_index"] == written.index
            assert status["configuration"]["voters"] == ["n1"]
            assert status["configuration"]["learners"] == []
            assert status["configuration"]["old_voters"] == []
            assert status["ready"] is True
            assert len(bytes.fromhex(status["hash"])) == 32
            assert status["hash_index"] == written.index
            assert await store.ready()
            assert await store.local_api.ready(max_staleness=60)


async def test_a_node_without_a_quorum_is_not_ready_and_gives_the_reason() -> None:
    bootstrap = {"n1": "n1.invalid:1", "n2": "n2.invalid:1"}
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(
            MemoryDisk(), node_id="n1", hub=MemoryHub(), bootstrap=bootstrap, settings=FAST
        ) as store:
            readiness = await store.ready()
            assert not readiness  # its truth value is its readiness
            assert readiness.reason == "no leader is known"
            assert await store.local_api.ready(noleader=True)
            readiness = await store.local_api.ready(noleader=True, max_staleness=60)
            assert readiness.reason == "its state may be of unknown age"
            with pytest.raises(NoLeader):
                await store.set("k", b"v", timeout=0.2)


async def test_invalid_keys_and_values_are_refused() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen=None) as store:
            with pytest.raises(InvalidKey):
                await store.set("", b"v")
            with pytest.raises(ValueTooLarge):
                await store.set("k", bytes((1 << 20) + 1))
            await store.set("k", bytes(1 << 20))


# Invalid options.


async def refused(**options: object) -> HuffleraftError:
    """Return the error that opening a store with *options* raises."""
    with pytest.raises(HuffleraftError) as error:
        async with RaftStore.open(**options):  # type: ignore[arg-type]
            pass
    return error.value


async def test_a_directory_of_another_node_or_cluster_is_refused(
    disk: Path | MemoryDisk,
) -> None:
    async with RaftStore.open(disk, node_id="n1", listen=None, cluster="one"):
        pass

    other_id = await refused(data_dir=disk, node_id="n2", listen=None, cluster="one")
    other_cluster = await refused(data_dir=disk, node_id="n1", listen=None, cluster="two")

    assert isinstance(other_id, IdentityMismatch)
    assert "node id 'n1', but 'n2' was given" in str(other_id)
    assert isinstance(other_cluster, IdentityMismatch)
    assert "cluster id" in str(other_cluster)
    async with RaftStore.open(disk, listen=None, cluster="one") as store:
        assert store.node_id == "n1"


@pytest.mark.long
async def test_bootstrap_options_are_ignored_after_the_first_start_even_if_they_change(
    disk: Path | MemoryDisk,
) -> None:
    original: dict[str, Any] = {"node_id": "n1", "bootstrap": {"n1": "n1.invalid:1"}}
    moved = {"bootstrap": {"n1": "n1.invalid:2"}}
    others = {"bootstrap": {"n2": "n2.invalid:1"}, "join": "n2.invalid:1", "learner": True}
    clusters = set()
    for boot, options in enumerate((original, original, moved, others), start=1):
        async with RaftStore.open(disk, hub=MemoryHub(), **options) as store:
            assert (store.node_id, store.boot) == ("n1", boot)
            clusters.add(store.cluster_id)
    assert len(clusters) == 1


@pytest.mark.parametrize(
    "options, message",
    [
        ({"node_id": "no spaces"}, "is not a node id"),
        ({"bootstrap": {"n1": "h:1", "n2": "h:2"}}, "but no node id"),
        (
            {"node_id": "n3", "bootstrap": {"n1": "h:1", "n2": "h:2"}},
            "n3 is not in the bootstrap list",
        ),
        ({"node_id": "n1", "bootstrap": {"n1": "h:1", "n2": "h:1"}}, "the same address"),
        ({"node_id": "n1", "bootstrap": {"n1": "nowhere"}}, "expected HOST:PORT"),
        ({"advertise": "0.0.0.0:7000"}, "it is a wildcard"),
        ({"advertise": "[::]:7000"}, "it is a wildcard"),
        ({"listen": "0.0.0.0:0"}, "it is a wildcard"),
        ({"listen": "127.0.0.1:99999"}, "expected HOST:PORT"),
        ({"listen": "192.0.2.1:0"}, "use an address of this machine"),
    ],
)
async def test_invalid_options_are_reported_in_one_line_and_create_no_directory(
    options: dict[str, object], message: str, tmp_path: Path
) -> None:
    options = {"listen": "127.0.0.1:0", "create": True, "insecure": True, **options}
    error = await refused(**{"data_dir": tmp_path / "data", "settings": FAST, **options})

    assert isinstance(error, ConfigurationInvalid)
    assert message in str(error)
    assert "\n" not in str(error)
    assert not (tmp_path / "data").exists()


async def test_a_port_in_use_is_named_and_the_directory_stays_free(tmp_path: Path) -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(tmp_path / "a", listen="127.0.0.1:0", create=True) as first:
            error = await refused(data_dir=tmp_path / "b", listen=first.address, create=True)
            assert isinstance(error, PortInUse)
            assert first.address in str(error)
        async with RaftStore.open(tmp_path / "b", listen="127.0.0.1:0", create=True) as second:
            await second.set("k", b"v")


async def test_a_directory_belongs_to_one_node_at_a_time(disk: Path | MemoryDisk) -> None:
    async with RaftStore.open(disk, listen=None):
        assert isinstance(await refused(data_dir=disk, listen=None), DataDirLocked)


# Failing disks.


async def use_until_it_fails(disk: MemoryDisk, errors: list[HuffleraftError]) -> None:
    async with RaftStore.open(disk, listen=None) as store:
        await store.set("k", b"v")
        disk.failure = "the platter is cracked"
        try:
            await store.set("k", b"w")
        except HuffleraftError as error:
            errors.append(error)
        await anyio.sleep_forever()


async def test_a_failed_disk_makes_the_block_raise_the_failure() -> None:
    disk = MemoryDisk()
    errors: list[HuffleraftError] = []
    with anyio.fail_after(TIMEOUT):
        with pytest.raises(StorageFailed, match="the platter is cracked"):
            await use_until_it_fails(disk, errors)
        assert all(isinstance(error, OutcomeUnknown | Halted) for error in errors)

        disk.failure = None
        async with RaftStore.open(disk, listen=None) as store:
            found = await store.get("k")
            assert found
            assert found.value == b"v"


@pytest.mark.long
@pytest.mark.parametrize("asked", ["key", "hash"])
async def test_a_failed_disk_read_halts_the_node_even_without_a_write(disk, asked) -> None:
    async def read_and_wait() -> None:
        settings = replace(FAST, flush_interval=10 * TIMEOUT)
        async with RaftStore.open(disk, listen=None, settings=settings) as store:
            await store.set("k", b"v")
            await store.status(hash=True)
            if isinstance(disk, MemoryDisk):
                disk.failure = "the platter is cracked"
            else:
                sqlite = store._opened.store
                await sqlite._run(lambda: sqlite._database.execute("DROP TABLE kv", ()))
            with suppress(StorageFailed):
                await (store.get("cold") if asked == "key" else store.status(hash=True))
            await anyio.sleep_forever()

    with anyio.fail_after(TIMEOUT), pytest.raises(StorageFailed, match=r"cracked|no such table"):
        await read_and_wait()


async def test_a_full_disk_delays_writes_until_there_is_space() -> None:
    disk = MemoryDisk()
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(disk, listen=None, settings=FAST) as store:
            await store.set("k", b"1")
            disk.full = True
            with pytest.raises((OutcomeUnknown, Overloaded, NoLeader)):
                await store.set("k", b"2", timeout=0.1)
            disk.full = False

            assert (await store.set("k", b"3")).version >= 2


# The port.


async def test_peers_and_http_share_one_port() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(
            MemoryDisk(), node_id="n1", listen="127.0.0.1:0", create=True
        ) as store:
            await store.leader_known()
            assert store.address == store.advertised
            host, _, port = str(store.address).rpartition(":")
            async with await anyio.connect_tcp(host, int(port)) as stream:
                await stream.send(
                    b"PUT /v1/kv/a/b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv"
                    b"GET /v1/kv/a/b HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
                )
                responses = b"".join([part async for part in stream])
            assert responses.count(b"HTTP/1.1 200") == 2
            assert responses.endswith(b"\r\n\r\nv")
            found = await store.get("a/b")
            assert found


# Closing.


async def test_an_exception_of_the_body_leaves_the_block_unwrapped() -> None:
    with pytest.raises(KeyError, match="mine"):
        async with RaftStore.open(MemoryDisk(), listen=None):
            raise KeyError("mine")


async def test_a_cancelled_block_closes_its_node(tmp_path: Path) -> None:
    with anyio.fail_after(TIMEOUT):
        with anyio.CancelScope() as scope:
            async with RaftStore.open(tmp_path / "data", listen=None) as store:
                await store.set("k", b"v")
                scope.cancel()
                await anyio.sleep_forever()
        async with RaftStore.open(tmp_path / "data", listen=None) as store:
            assert await store.get("k")


async def test_a_closed_node_leaves_no_thread_and_no_open_port(tmp_path: Path) -> None:
    before = set(threading.enumerate())
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(tmp_path / "data", listen="127.0.0.1:0", create=True) as store:
            await store.set("k", b"v")
            address = str(store.address)
        async with RaftStore.open(tmp_path / "other", listen=address, create=True):
            pass
    for thread in set(threading.enumerate()) - before:
        if "huffleraft" in thread.name:
            thread.join(TIMEOUT)
            assert not thread.is_alive()


async def test_closing_lets_requests_in_flight_finish() -> None:
    finished: list[object] = []

    async def write(store: RaftStore, number: int) -> None:
        finished.append(await store.set(f"k{number}", b"v"))

    with anyio.fail_after(TIMEOUT):
        async with (
            anyio.create_task_group() as tasks,
            RaftStore.open(MemoryDisk(), listen=None) as store,
        ):
            await store.set("first", b"v")
            for number in range(20):
                tasks.start_soon(write, store, number)
            while len(store._node._loop.requests) + len(finished) < 20:
                await anyio.lowlevel.checkpoint()
    assert len(finished) == 20


async def test_an_operation_on_a_closed_node_is_refused() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen=None) as store:
            await store.set("k", b"v")
        with pytest.raises(HuffleraftError) as error:
            await store.set("k", b"v")
        assert error.value.definite
        assert error.value.code == "stopping"


async def test_a_closed_node_also_refuses_operations_that_need_no_leader() -> None:
    never = {"n1": "n1.invalid:1", "n2": "n2.invalid:1"}
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(
            MemoryDisk(), node_id="n1", bootstrap=never, hub=MemoryHub()
        ) as store:
            pass
        with pytest.raises(Stopping):
            await store.leader_known()
        with pytest.raises(Stopping):
            await store.get("k", consistency="stale")
        with pytest.raises(Stopping):
            await store.status(hash=True)
        assert (await store.ready()).reason == str(Stopping())


async def test_a_refusal_is_a_new_error_each_time() -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen=None) as store:
            pass
        refusals: list[BaseException] = []
        for _ in range(2):
            with pytest.raises(Stopping) as refused:
                await store.set("k", b"v")
            refusals.append(refused.value)
        # An error that is raised repeatedly would keep every frame in its traceback.
        assert refusals[0] is not refusals[1]


async def test_a_reopened_store_logs_no_warning(
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
) -> None:
    """It listens on another port each time, and records that address in its configuration."""
    for _ in range(3):
        with anyio.fail_after(TIMEOUT):
            async with RaftStore.open(tmp_path) as store:
                await store.set("k", b"v")
    assert [record.message for record in caplog.records if record.levelname == "WARNING"] == []


async def test_closing_on_a_full_disk_loses_nothing_and_is_not_an_error(
    caplog: pytest.LogCaptureFixture,
) -> None:
    disk = MemoryDisk()
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(disk, listen=None) as store:
            await store.set("k", b"v")
            disk.full = True
        assert "the next start will replay the log" in caplog.text
        assert not disk.rows

        disk.full = False
        async with RaftStore.open(disk, listen=None) as store:
            assert await store.get("k")


@pytest.mark.long
async def test_a_cancelled_open_leaves_the_directory_unlocked(
    disk: Path | MemoryDisk,
) -> None:
    async def cancel_after(iterations: int, scope: anyio.CancelScope) -> None:
        for _ in range(iterations):
            await anyio.lowlevel.checkpoint()
        scope.cancel()

    with anyio.fail_after(TIMEOUT):
        for iterations in range(1, 12):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(cancel_after, iterations, tasks.cancel_scope)
                async with RaftStore.open(disk, listen=None):
                    await anyio.sleep_forever()
        async with RaftStore.open(disk, listen=None) as store:
            await store.set("k", b"v")


@pytest.mark.parametrize("seconds", [math.inf, math.nan, 0.0, -1.0])
async def test_an_invalid_timeout_is_refused_before_a_request_is_made(seconds: float) -> None:
    with anyio.fail_after(TIMEOUT):
        async with RaftStore.open(MemoryDisk(), listen=None) as store:
            for asked in (
                store.set("k", b"v", timeout=seconds),
                store.get("k", timeout=seconds),
                store.get("k", timeout=seconds, consistency="stale"),
            ):
                with pytest.raises(ValueError, match="must be a finite number of seconds above 0"):
                    await asked
            assert len(store._node._loop.requests) == 0


@pytest.mark.parametrize(
    "address",
    [
        *("0.0.0.0:7000", "[::]:7000", "0:7000", "[0:0:0:0:0:0:0:0]:7000"),
        *("[::ffff:0.0.0.0]:7000", ":7000", " :7000", "a b:7000", "n1\r\nX: y:7000", "n1:0"),
    ],
)
async def test_an_address_that_cannot_be_dialled_is_not_advertised(address: str) -> None:
    disk = MemoryDisk()
    with pytest.raises(ConfigurationInvalid):
        async with RaftStore.open(disk, listen=None, advertise=address):
            pass
    assert disk.identity is None
