"""Histories for each model of jepsen-lite."""

from dataclasses import replace
from functools import partial

from jepsen_lite.checkers import Illegal, check_history
from tests.jepsen_lite.workload.catalogue.histories import Op, history_of, in_sequence
from tests.verdicts.rows import FAIL, IN_PART, Cell, Inputs, Row, outcome_of


def _cell(model, *operations):
    return Cell(lambda: history_of(in_sequence(*map(replace, operations)), model)[0])


def inputs_of(model, writes, reads, empty_reads):
    """Return the histories that consist of *writes* and of the *reads* that show their effect.

    The idle system refuses the writes, and answers with *empty_reads*. In the unusual history, the
    last write times out, although it takes effect, and values such as 0 and "" look like none.
    There is no half, because `test_models.py` tries every prefix of a generated history.
    """

    cell = partial(_cell, model)
    refused = [replace(one, type="fail", result=None) for one in writes]
    timed_out = replace(writes[-1], type="info", result=None)
    return Inputs(
        nothing=cell(),
        half=None,
        idle=cell(*refused, *empty_reads),
        unusual=cell(*writes[:-1], timed_out, *reads),
    )


def each(f, *values, key=None):
    return [Op(f, value, key=key) for value in values]


def read(result, f="read", key=None):
    """Return two final reads, because some models trust only a repeated one."""
    return [Op(f, result=result, key=key, extra={"final": True, "node": "n1"})] * 2


def txn(*steps):
    """Return a transaction whose reads have their results only in its completion."""
    asked = [[f, key, None if f in {"r", "read"} else value] for f, key, value in steps]
    return Op("txn", asked, [list(step) for step in steps])


def transactions(write, read, written, empty):
    writes = [txn((write, "x", 1)), txn((write, "x", 2))]
    return writes, [txn((read, "x", written))], [txn((read, "x", empty))]


def lock(owner):
    return [Op("acquire", {"owner": owner}), Op("release", {"owner": owner})]


_EMPTY = Op("dequeue", type="fail", error="empty")
_TRANSFER = {"from": 0, "to": 1, "amount": 1}
_SENDS = [Op("send", {"key": "k", "msg": message}, message) for message in (1, 2)]

_REGISTER = each("write", 1, 0), read(0), read(None)
_KEYED = each("write", 1, 0, key=""), read(0, key=""), read(None, key="")
_SET = each("add", 0, ""), read(["", 0]), read([])
_COUNTER = each("add", 2, -2), read(0), read(0)
_QUEUE = each("enqueue", 1, 0), [Op("dequeue", result=1), Op("drain", result=[0])], [_EMPTY]
_JOBS = each("submit", 1, 0), read({"finished": [0, 1]}), read({"finished": []})
_LOCK = lock("a"), lock("b"), []

_OPERATIONS = {
    "register": _REGISTER,
    "cas-register": (_REGISTER[0], [Op("cas", (0, 0))], _REGISTER[2]),
    "kv": _KEYED,
    "eventual-register": _KEYED,
    "objects": (
        [Op("create", "/a", {"status": 201}, key=marker) for marker in (0, 1)],
        read("present", key=0),
        read("missing", key=0),
    ),
    "kv-append": (each("append", "a", "b", key="k"), read("ab", "get", "k"), read("", "get", "k")),
    "multi-register": transactions("write", "read", 2, None),
    "mutex": _LOCK,
    "set": _SET,
    "set-full": _SET,
    "g-set": _SET,
    "bank": (
        [Op("read", result=[2, 2]), *each("transfer", _TRANSFER, _TRANSFER)],
        read([0, 4]),
        read([2, 2]),
    ),
    "counter": _COUNTER,
    "eventual-counter": _COUNTER,
    "echo": ([Op("echo", "a", type="info")], [Op("echo", "", "")], []),
    "unique-ids": (
        [Op("generate", result=0)],
        [Op("generate", result=one) for one in (1, "1")],
        [],
    ),
    "queue": _QUEUE,
    "total-queue": _QUEUE,
    "unordered-queue": _QUEUE,
    "jobs": _JOBS,
    "jobs-at-most-once": _JOBS,
    "jobs-exactly-once": _JOBS,
    "kafka": (
        _SENDS,
        [Op("poll", {"k": 0}, {"k": [[1, 1], [2, 2]]})],
        [Op("poll", {"k": 0}, {"k": []})],
    ),
    "lock": _LOCK,
    "list-append": transactions("append", "r", [1, 2], []),
    "rw-register": transactions("w", "r", 2, None),
}

HISTORIES = {model: inputs_of(model, *operations) for model, operations in _OPERATIONS.items()}
HISTORIES |= {
    "bank": HISTORIES["bank"].expecting(IN_PART, "the opening balance is not given", "unusual"),
    "echo": HISTORIES["echo"]
    ._replace(unusual=_cell("echo", Op("echo", "", ""), Op("echo", [], [])))
    .expecting(FAIL, "Maelstrom requires that every echo succeeds", "idle"),
}


def _judge(model, history):
    return outcome_of(check_history(history, model))


MODELS = {model: Row(partial(_judge, model), inputs) for model, inputs in HISTORIES.items()}


def own_register(state, call):
    """A user's step function."""
    if call.f == "read" and call.ok and call.result != state:
        raise Illegal("wrong value")
    return call.value if call.f == "write" else state


OWN_MODEL = inputs_of("own:step", *_REGISTER)
