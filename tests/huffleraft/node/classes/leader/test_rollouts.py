"""An old version writes nothing that it could not write back, and a bad row fails only its call."""

import pytest

from huffleraft import MemoryCluster
from huffleraft.errors import BadRequest, MethodRaised
from huffleraft.node.classes.leader import stored
from tests.huffleraft.node.classes.mistakes import module_of
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

SHOP = """
import enum, pydantic
from typing import Annotated, Literal
from typing_extensions import TypedDict

Lines = TypedDict("Lines", {"a": int}, total=False)
MoreLines = TypedDict("Lines", {"a": int, "b": int}, total=False)
Color, MoreColors = enum.Enum("Color", "RED"), enum.Enum("Color", "RED BLUE")

def known(text):
    return {"eur": "eur"}[text]

class Order(pydantic.BaseModel):
    part: HINT

class Shop:
    orders: Table[Order]
    REMOVED

    @command
    def put(self, key: str, order: Order) -> None:
        self.orders[key] = order

    @command
    def touch(self, key: str) -> str:
        return self.orders[key].model_dump_json()

    @query
    def count(self) -> int:
        return len(self.orders)
"""
KNOWN = "Annotated[str, pydantic.AfterValidator(known)]"


def shop(hint, removed="pass"):
    return module_of(SHOP.replace("HINT", hint).replace("REMOVED", removed)).Shop


async def install(cluster, nodes, kind):
    for node in nodes:
        await cluster.stop(node)
        await cluster.start(node, kind=kind)


async def catch_up(cluster):
    for node in cluster.nodes:
        await node.call("count")


async def lead_with(cluster, node):
    if (leader := await cluster.leader()).node_id != node:
        await leader.transfer_leadership(node)
    return await cluster.leader()


@pytest.mark.long
@pytest.mark.parametrize(
    "old, new, usual, part",
    [
        ("Lines", "MoreLines", {"a": 1}, {"a": 1, "b": 2}),
        ("Color", "MoreColors", 1, 2),
        ("Literal['a']", "Literal['a', 'b']", "a", "b"),
        ("Annotated[int, pydantic.Field(lt=5)]", "int", 1, 7),
        ("pydantic.constr(to_lower=True)", "str", "a", "Ab"),
        ("set[int]", "list[int]", [1], [1, 1]),
        (KNOWN, "str", "eur", "jpy"),
    ],
)
async def test_an_old_leader_hands_over_at_a_row_that_it_would_change(old, new, usual, part):
    async with MemoryCluster.of_machines(shop(old)) as cluster:
        await cluster["n1"].call("put", "usual", {"part": usual})
        await install(cluster, ["n3"], shop(new))
        await (await lead_with(cluster, "n3")).call("put", "new", {"part": part})
        stored = await cluster["n3"].call("touch", "new")

        await (await lead_with(cluster, "n1")).call("touch", "usual")
        assert (await cluster.leader()).node_id == "n1"
        assert await cluster["n1"].call("touch", "new") == stored
        assert (await cluster.leader()).node_id == "n3"


async def test_a_version_that_first_leads_after_another_changes_none_of_its_values():
    async with MemoryCluster.of_machines(shop("int | str")) as cluster:
        await install(cluster, ["n3"], shop("int"))
        await (await lead_with(cluster, "n1")).call("put", "k", {"part": "007"})
        with pytest.raises(MethodRaised, match=r"would change Order\.part .* in __removed__"):
            await (await lead_with(cluster, "n3")).call("touch", "k")
        assert await (await lead_with(cluster, "n1")).call("touch", "k") == '{"part":"007"}'

        await install(cluster, ["n3"], shop("int", "__removed__ = {'Order.part'}"))
        assert await (await lead_with(cluster, "n3")).call("touch", "k") == '{"part":7}'


async def test_a_key_inside_a_model_may_be_listed_as_removed():
    async with MemoryCluster.of_machines(shop("MoreLines"), size=1) as cluster:
        await cluster["n1"].call("put", "k", {"part": {"a": 1, "b": 2}})
        await install(cluster, ["n1"], shop("Lines", "__removed__ = {'Lines.b'}"))
        assert await cluster["n1"].call("touch", "k") == '{"part":{"a":1}}'


@pytest.mark.parametrize("hint, part", [("Lines", {"b": 2}), (KNOWN, "jpy")])
async def test_an_old_leader_refuses_an_argument_that_it_cannot_take_whole(hint, part):
    async with MemoryCluster.of_machines(shop(hint)) as cluster:
        await install(cluster, ["n3"], shop("MoreLines | str"))
        leader = await lead_with(cluster, "n1")
        with pytest.raises(BadRequest, match=r"no field dict\.b|KeyError\('jpy'\)"):
            await cluster["n3"].call("put", "k", {"part": part})
        assert (await cluster.leader()).server.current_term == leader.server.current_term


async def test_a_row_that_no_version_can_read_fails_only_its_call(monkeypatch):
    monkeypatch.setattr(stored, "_SAMPLE_ROWS", 1)
    async with MemoryCluster.of_machines(shop("str")) as cluster:
        for key in ("eur", "jpy"):
            await cluster["n1"].call("put", key, {"part": key})
        await install(cluster, cluster.disks, shop(KNOWN))
        await cluster["n1"].call("touch", "eur")
        await catch_up(cluster)
        monkeypatch.undo()  # The row is now among those that a start looks at.
        await install(cluster, cluster.disks, shop(KNOWN))
        term = (await cluster.leader()).server.current_term

        with pytest.raises(MethodRaised, match="cannot load the table orders: KeyError"):
            await cluster["n1"].call("touch", "jpy")
        await cluster["n1"].call("put", "jpy", {"part": "eur"})
        assert (await cluster.leader()).server.current_term == term


async def test_a_call_is_refused_once_every_voter_has_handed_over(monkeypatch):
    monkeypatch.setattr(stored, "_SAMPLE_ROWS", 1)
    async with MemoryCluster.of_machines(shop(KNOWN)) as cluster:
        await cluster["n1"].call("put", "eur", {"part": "eur"})
        await install(cluster, cluster.disks, shop("str"))
        await cluster["n1"].call("put", "jpy", {"part": "jpy"})
        await catch_up(cluster)
        await install(cluster, cluster.disks, shop(KNOWN))
        await cluster.leader()

        with pytest.raises(BadRequest, match="cannot load the table orders"):
            await cluster["n1"].call("touch", "jpy")
        term = (await cluster.leader()).server.current_term
        await cluster["n1"].call("put", "jpy", {"part": "eur"})
        await cluster["n1"].call("touch", "jpy")
        assert (await cluster.leader()).server.current_term == term
