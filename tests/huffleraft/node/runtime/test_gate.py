"""Which peers a gate admits, and when it halts its node. The `operators` search has full nodes."""

from dataclasses import replace

import anyio
import pytest

from huffleraft.core import Configuration, Entry, EntryId, Log, Vote
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.driver import DiskImage, Driver
from huffleraft.driver.gate import KNOWN_MAX, Gate
from huffleraft.driver.history import NO_HISTORY
from huffleraft.driver.identity import Mismatch
from huffleraft.node.codec.snapshots import pack_configuration, unpack_configuration
from huffleraft.node.runtime.peers.handshake import VERSIONS, Hello, Introduction, Refusal, Welcome
from huffleraft.node.runtime.peers.introductions import (
    accept_removal,
    introduce,
    is_from_own_cluster,
    passport_of,
)
from huffleraft.node.settings import NodeSettings
from tests.huffleraft.node.runtime.harness import TIMEOUT
from tests.huffleraft.node.runtime.peers import (
    FAST_LINKS,
    Peer,
    a_message,
    deliver,
    greet,
    running_peers,
    until_closed,
)

OURS, THEIRS = (5, 2, True), (6, 2, True)
MEMBERS = Configuration.of({"n1": "a:1", "n2": "a:2"}, level=7)
CHANGE = replace(MEMBERS, identities=Identities(ClusterIdentity(*OURS)))


def give_log(gate, node, cluster, storages=()):
    identities = cluster and Identities(ClusterIdentity(*cluster), storages)
    log = Log(entries=[Entry(1, 1, MEMBERS), Entry(2, 2, replace(MEMBERS, identities=identities))])
    driver = Driver(DiskImage(node, 1, Vote(2), None, log), 0.0)
    gate.attach(driver, NO_HISTORY, lambda: None)
    gate.review()
    return driver


def a_gate(cluster=OURS, report_seconds=1):
    driver = Driver(DiskImage("n1", 1), 0.0)
    gate = Gate(driver, storage=11, nonce=9, report_seconds=report_seconds, now=lambda: 0.0)
    give_log(gate, "n1", cluster, (("n1", 11), ("n2", 22)))
    return gate


def hello(boot=1, nonce=1, cluster=OURS, storage=22, **fields):
    theirs = Introduction(cluster, storage, nonce, **fields)
    return Hello(VERSIONS, "c", "n2", boot, introduction=theirs)


def objection(gate, shown):
    refused = gate.objection(shown.node_id, passport_of(shown))
    return refused and refused.why


def admit(gate, shown):
    gate.admit(shown.node_id, passport_of(shown))


def test_a_peer_without_a_passport_is_a_stranger_once_its_storage_is_recorded():
    old = Hello((6,), "c", "n2", 1)
    assert objection(a_gate(None), old) is None
    assert "does not have the storage" in objection(a_gate(), old)


def test_a_peer_without_a_passport_promises_nothing():
    gate, promises = a_gate(None), []
    give_log(gate, "n1", None).peer_promised = lambda *call: promises.append(call[:2])
    admit(gate, hello(promise=0.6))
    admit(gate, Hello((6,), "c", "n2", 2))
    assert promises == [("n2", 0.6), ("n2", 0.0)]


def test_a_lower_boot_number_refuses_only_a_process_that_was_never_admitted():
    gate = a_gate()
    admit(gate, hello(boot=1, nonce=1))
    admit(gate, hello(boot=2, nonce=2))
    assert objection(gate, hello(boot=1, nonce=1)) is None
    assert objection(gate, hello(boot=2, nonce=3)) is None
    assert "boot 2 was already seen" in objection(gate, hello(boot=1, nonce=3))


@pytest.mark.parametrize(
    "cluster, storage, entry, halts",
    [
        (OURS, 11, (2, 2), False),
        (OURS, 11, (0, 3), True),
        (OURS, 11, (3, 2), True),
        (None, 99, (2, 3), False),
        (THEIRS, 11, (2, 3), False),
    ],
)
def test_only_a_missing_entry_of_our_own_storage_halts(cluster, storage, entry, halts):
    gate = a_gate()
    objection(gate, hello(cluster=cluster, reminder=entry, reminded_storage=storage))
    assert (gate.loss is not None) == halts


@pytest.mark.parametrize("address, halts", [("a:2", True), ("elsewhere:2", False)])
def test_a_split_halts_a_witness_only_if_it_comes_from_the_members_address(address, halts):
    gate, theirs = a_gate(), passport_of(hello(applied=(3, 2)))
    gate.attach(
        Driver(DiskImage("n1", 1, Vote(2), None, gate.server.log), 0.0, last_applied=2),
        NO_HISTORY,
        list,
    )
    gate.refuse("n2", theirs, gate.objection("n2", theirs), address)
    assert gate.refusals["n2"].cause is Mismatch.SPLIT
    assert (gate.loss is not None) == halts


def commit(gate, *entries):
    log = gate.server.log.append(entries)
    disk = DiskImage("n1", 1, Vote(log.last_id.term), None, log)
    gate.attach(Driver(disk, 0.0, last_applied=log.last_index), NO_HISTORY, list)


@pytest.mark.parametrize("ending", ["admitted", "removed"])
@pytest.mark.parametrize("was_admitted", [False, True])
@pytest.mark.parametrize("address", ["a:2", "elsewhere:2"])
def test_a_split_stays_reported_unless_it_comes_from_a_clone(address, was_admitted, ending):
    gate, theirs = a_gate(None, report_seconds=0), passport_of(hello(nonce=2, applied=(2, 3)))
    commit(gate, Entry(3, 3, b""))
    if was_admitted:
        admit(gate, hello())
    gate.refuse("n2", theirs, gate.objection("n2", theirs), address)
    gate.review()
    assert ("n2" in gate.refused) == (address == "a:2" or not was_admitted)

    if ending == "admitted":
        admit(gate, hello(nonce=3))
    else:
        commit(gate, Entry(4, 4, Configuration.of({"n1": "a:1"})))
    assert not gate.refused


@pytest.mark.parametrize("term, halts", [(2, True), (3, False)])
def test_a_removed_member_learns_of_a_split_that_the_cluster_has_long_passed(term, halts):
    removed, member = a_gate(), a_gate()
    commit(removed, Entry(term=term, index=3, payload=b""))
    commit(member, Entry(3, 3, b""), Entry(4, 4, b""))
    reply = introduce(member, "n9", removed.passport_for("n7"))
    assert accept_removal(removed, Refusal("", True, "n7", reply))
    assert (removed.loss and removed.loss.held) == (EntryId(2, 3) if halts else None)


@pytest.mark.parametrize(
    "entries, halts",
    [
        ([Entry(2, 3, b"lost"), Entry(3, 4, None)], True),
        ([Entry(3, 3, None), Entry(3, 4, b"lost")], True),
        ([Entry(3, 3, None), Entry(3, 4, CHANGE)], False),
        ([Entry(3, 3, None)], False),
    ],
)
def test_a_removed_member_learns_of_a_split_although_its_term_was_used_again(entries, halts):
    removed, member = a_gate(), a_gate()
    commit(removed, *entries)
    commit(member, Entry(3, 3, None), Entry(3, 4, CHANGE), Entry(3, 5, CHANGE))
    reply = introduce(member, "n9", removed.passport_for("n7"))
    assert accept_removal(removed, Refusal("", True, "n7", reply))
    assert (removed.loss is not None) == halts


@pytest.mark.anyio
async def test_both_sides_report_a_different_cluster_id_as_another_cluster():
    caller, callee = (Peer(node, cluster=node, settings=NodeSettings()) for node in ("n1", "n2"))
    async with running_peers(caller, callee):
        caller.network.connect({"n2": callee.address})
        with anyio.fail_after(10):
            while not caller.network.gate.refusals:
                await anyio.lowlevel.checkpoint()
        assert caller.network.gate.refusals["n2"].cause is Mismatch.OTHER_CLUSTER
        assert callee.network.gate.refusals["n1"].cause is Mismatch.OTHER_CLUSTER


def test_a_removed_member_gets_no_report_that_its_storage_is_wrong():
    gate = a_gate()
    give_log(gate, "n1", OURS, (("n9", 99), ("n2", 22)))
    assert [introduce(gate, peer).receiver_storage for peer in ("n2", "n9")] == [22, 0]


def test_only_our_own_cluster_can_report_our_removal():
    def removal(cluster):
        return Refusal("", True, "n7", Introduction(cluster, 77, 1))

    assert is_from_own_cluster(a_gate(), removal(OURS))
    assert is_from_own_cluster(a_gate(None), Refusal("", True))
    for refusal in (removal(THEIRS), removal(None), Refusal("", True)):
        assert not is_from_own_cluster(a_gate(), refusal)


def test_the_passport_of_an_expelled_stranger_does_not_count_against_the_member():
    gate = a_gate(None)
    admit(gate, hello(boot=9, cluster=None, storage=99, applied=(9, 9)))
    give_log(gate, "n1", OURS, (("n2", 22),))
    assert gate.expelled == set(gate.refused) == {"n2"}

    assert objection(gate, hello(nonce=2)) is None
    admit(gate, hello(nonce=2))
    assert gate.expelled == set(gate.refused) == set()


def test_the_gate_forgets_the_least_recently_seen_id():
    gate = a_gate()
    for number in range(KNOWN_MAX):
        admit(gate, hello(boot=5))
        admit(gate, Hello((9,), "c", f"x{number}", 1))
    assert (gate.highest_boot("n2"), gate.highest_boot("x0")) == (5, 0)


@pytest.mark.anyio
@pytest.mark.parametrize("receiver, halts", [("n1", True), ("n3", False)])
async def test_a_passport_for_the_previous_owner_of_our_address_is_not_evidence(receiver, halts):
    peer = Peer("n1", cluster="c", settings=NodeSettings())
    async with running_peers(peer):
        stream, _ = await greet(peer, hello(receiver_storage=33, receiver=receiver))
        await stream.aclose()
        assert (peer.network.gate.loss is not None) == halts


@pytest.mark.anyio
async def test_a_new_passport_arrives_before_the_next_message():
    one, two = Peer("n1", settings=NodeSettings()), Peer("n2", settings=NodeSettings())
    async with running_peers(one, two):
        one.network.connect({"n2": two.address})
        await deliver(one, two, a_message())

        give_log(one.network.gate, "n1", OURS)
        give_log(two.network.gate, "n2", THEIRS)
        assert one.network.send("n2", a_message(term=2))
        while not two.inbox.lost:
            await two.inbox.change()

        assert "founded separately" in two.network.gate.refused["n1"]
        assert ("n1", a_message(term=2)) not in two.inbox.received


@pytest.mark.anyio
async def test_a_silent_caller_is_refused_once_our_log_contradicts_its_passport():
    """A forgotten learner connects once, and then waits for a leader that never calls it."""
    peer = Peer("n1", cluster="c", settings=replace(FAST_LINKS, link_dead=2 * TIMEOUT))
    async with running_peers(peer):
        gate = peer.network.gate
        give_log(gate, "n1", None)
        stream, response = await greet(peer, hello(cluster=None, applied=(2, 3), receiver="n1"))
        async with stream:
            assert isinstance(response, Welcome)
            commit(gate, Entry(term=3, index=3, payload=b""))
            await until_closed(stream)
        assert gate.refusals["n2"].cause is Mismatch.SPLIT


@pytest.mark.parametrize("machine", ["", "Bank"])
def test_identities_survive_encoding(machine):
    known = Identities(ClusterIdentity(2**63 - 1, 2), (("n9", 0), ("n1", 11)))
    sent = replace(MEMBERS, machine=machine, identities=known)
    found = unpack_configuration(pack_configuration(sent))
    assert (found, found.identities) == (sent, known)
