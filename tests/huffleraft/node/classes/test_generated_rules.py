"""A cluster of a generated class gives the results of one plain object, or fails the call.

This checks three rules, while the lead moves and the nodes get a new version one by one:

1. A command sees only what is stored, and what it leaves is stored or fails the call.
2. A version that cannot write back what is stored does not write it.
3. An argument or a result arrives equal to what was sent, or the call fails.
"""

import sys
from contextlib import ExitStack, suppress
from random import Random
from typing import get_origin, get_type_hints

import anyio
import pytest

from huffleraft import At, MemoryCluster, Table
from huffleraft.errors import (
    BadRequest,
    ConfigurationInvalid,
    HuffleraftError,
    MethodRaised,
    NoLeader,
)
from tests.huffleraft.node.classes.generated_classes import generate
from tests.huffleraft.node.classes.mistakes import module_of
from tests.support.seed import SEED, seed_on_failure
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

NODES = ("n1", "n2", "n3")


class Run:
    def __init__(self, random, cleanup):
        self.random, self.cleanup, self.generated = random, cleanup, generate(random)
        self.modules, self.new_nodes = {}, set()
        self.plain = self.load(1).Shop()
        for name, hint in get_type_hints(type(self.plain)).items():
            if get_origin(hint) is Table:
                setattr(self.plain, name, {})

    def load(self, version):
        """Import a version of the class again, as another process would."""
        module = module_of(self.generated.sources[version])
        self.cleanup.callback(sys.modules.pop, module.__name__)
        return module

    async def restart(self, cluster, node, *, is_new):
        await self.random.choice([cluster.stop, cluster.crash])(node)
        self.modules[node] = self.load(is_new)
        self.new_nodes |= {node} if is_new else set()
        await cluster.start(node, kind=self.modules[node].Shop)
        await cluster.leader()

    async def perform(self):
        async with MemoryCluster.of_machines(self.load(0).Shop) as cluster:
            for node in NODES:
                await self.restart(cluster, node, is_new=False)
            for _ in range(12):
                node, chance = self.random.choice(NODES), self.random.random()
                if chance < (0.1 if self.new_nodes else 0.3):  # Most of a run is a rollout.
                    await self.restart(cluster, node, is_new=True)
                elif chance < 0.8:
                    with suppress(HuffleraftError):  # An old version may decline to lead.
                        await (await cluster.leader()).transfer_leadership(node)
                await cluster.leader()
                await self.call_together(cluster)
                await self.echo(cluster, self.random.choice(NODES))
            for node in NODES:
                await self.restart(cluster, node, is_new=True)
            for node in cluster.nodes:
                assert await node.call("peek") == self.plain.peek(), node.node_id

    async def call_together(self, cluster):
        """Make calls that may share a batch, and repeat those that took effect on the object."""
        random, done = self.random, []
        leader = (await cluster.leader()).node_id
        # Whether a failed command keeps its changes depends on whether its version has tables.
        may_fail = len(set(self.generated.has_tables)) == 1

        async def call(node, name, *arguments):
            try:
                index, text = await cluster[node].call(name, *arguments)
            except MethodRaised as error:
                if error.error != "ValueError":
                    assert not self.generated.is_stored, error  # noqa: PT017
                    assert error.error in ("StateNotSaved", "TypeError"), error  # noqa: PT017
                elif not self.generated.has_tables[0]:
                    done.append((int(error.message), name, arguments, None))
            except (BadRequest, NoLeader):
                assert len(self.new_nodes) in (1, 2), "only an old version may refuse a command"
            else:
                done.append((index, name, arguments, text))

        async with anyio.create_task_group() as tasks:
            for _ in range(random.choice([1, 1, 4])):
                node, n = random.choice([leader, *NODES]), random.randint(1, 9)
                calls = [("add", n, may_fail and random.random() < 0.2), ("look",)]
                calls += [("extend", n)] * 2 * (node in self.new_nodes)
                tasks.start_soon(call, node, *random.choice(calls))
        for index, name, arguments, text in sorted(done):
            with suppress(ValueError):
                _, expected = getattr(self.plain, name)(*arguments, At(index, 0.0, 0.0))
                assert text == expected, (name, arguments)

    async def echo(self, cluster, node):
        sent = self.modules[node].SENT
        try:
            assert await cluster[node].call("echo", sent) == sent
        except NoLeader:
            assert len(self.new_nodes) in (1, 2)
        except BadRequest as error:
            assert "would arrive" in str(error) or "invalid arguments" in str(error)  # noqa: PT017
            assert not self.generated.may_be_sent, error  # noqa: PT017


async def check(seed):
    with ExitStack() as cleanup:
        run = Run(Random(seed), cleanup)
        try:
            await run.perform()
        except ConfigurationInvalid as error:
            assert run.generated.may_be_refused, error  # noqa: PT017
            assert "annotat" in str(error)  # noqa: PT017
        except BaseException as error:
            error.add_note(f"case {seed!r}, with the class:\n{run.generated.sources[1]}")
            raise


@pytest.mark.parametrize("count", [2, pytest.param(30, marks=pytest.mark.long)])
async def test_a_cluster_gives_the_results_of_one_plain_object(count, request):
    with seed_on_failure(f".venv/bin/python -m pytest -m '' '{request.node.nodeid}'"):
        for number in range(count):
            await check(f"{SEED} {count} {number}")
