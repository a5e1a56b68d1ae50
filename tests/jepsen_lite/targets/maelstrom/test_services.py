"""Each service is as strong as its consistency model requires, and no stronger."""

from random import Random

import pytest

from jepsen_lite.targets.maelstrom.services import STATES_KEPT, new_services

STORES = ("lin-kv", "seq-kv", "lww-kv")


def read(key="k"):
    return {"type": "read", "key": key}


def write(value, key="k"):
    return {"type": "write", "key": key, "value": value}


def cas(old, new, **more):
    return {"type": "cas", "key": "k", "from": old, "to": new, **more}


def results(name, *requests):
    """Return the values or codes that the last of *requests* gets, over many seeds."""
    seen = set()
    for seed in range(100):
        service = new_services(seed)[name]
        *_, last = (service(sender, body) for sender, body in requests)
        seen.add(last.get("value", last.get("code", last["type"])))
    return seen


@pytest.mark.parametrize("name", STORES)
def test_an_empty_store_has_no_keys(name):
    assert results(name, ("n0", read())) == {20}
    assert results(name, ("n0", cas(1, 2))) == {20}
    assert results(name, ("n0", cas(1, 2, create_if_not_exists=True))) == {"cas_ok"}
    assert results(name, ("n0", {"type": "delete"})) == {10}


def test_keys_and_values_are_compared_as_json():
    store = new_services(0)["lin-kv"]
    store("n0", write({"a": [1], "b": None}))
    store("n0", write(None, key=[1]))
    store("n0", write("text", key=1))

    assert store("n0", read("1"))["code"] == 20
    assert store("n0", read([1])) == {"type": "read_ok", "value": None}
    assert store("n0", cas({"a": [True], "b": None}, 2))["code"] == 22
    assert store("n0", cas({"b": None, "a": [1]}, 2)) == {"type": "cas_ok"}


@pytest.mark.parametrize(
    "name, own, others",
    [("lin-kv", {2}, {2}), ("seq-kv", {2}, {20, 1, 2}), ("lww-kv", {20, 1, 2}, {20, 1, 2})],
)
def test_which_reads_can_be_stale(name, own, others):
    writes = ("n0", write(1)), ("n0", write(2))

    assert results(name, *writes, ("n0", read())) == own
    assert results(name, *writes, ("n1", read())) == others


@pytest.mark.parametrize("name", STORES)
def test_only_lww_kv_lets_conflicting_updates_succeed(name):
    seen = results(name, ("n0", write(1)), ("n0", cas(1, 2)), ("n0", read()), ("n1", cas(1, 3)))

    assert ("cas_ok" in seen) == (name == "lww-kv")


def test_only_a_new_value_makes_a_node_catch_up_with_seq_kv():
    before = ("n1", write(1, key="mine")), ("n0", write(1)), ("n0", write(2))

    assert results("seq-kv", *before, ("n1", write(1, key="mine")), ("n1", read())) == {20, 1, 2}
    assert results("seq-kv", *before, ("n1", write(2, key="mine")), ("n1", read())) == {2}


def test_a_node_never_sees_seq_kv_go_backward():
    store, rng, seen = new_services(0)["seq-kv"], Random(0), 0
    for latest in range(1, 500):
        store("n0", write(latest, key="a"))
        store("n0", write(latest, key="b"))
        if rng.random() < 0.1:
            b, a = (store("n1", read(key)).get("value", 0) for key in "ba")
            assert max(seen, latest - STATES_KEPT) <= b <= a
            seen = b


def test_lww_kv_converges_on_the_last_write():
    assert results("lww-kv", ("n0", write(1)), ("n1", write(2)), *[("n0", read())] * 50) == {2}


def test_timestamps_increase():
    oracle = new_services(0)["lin-tso"]

    assert [oracle(node, {"type": "ts"})["ts"] for node in ("n0", "n1", "n0")] == [0, 1, 2]


def test_repeated_reads_of_seq_kv_reach_the_last_write():
    assert results("seq-kv", ("n0", write(1)), ("n0", write(2)), *[("n1", read())] * 50) == {2}
