"""A write with an unknown outcome must not take effect at only some replicas."""

import json

import pytest

from jepsen_lite.checkers import check_history, load_history
from jepsen_lite.checkers.registry import check_without_agreement
from jepsen_lite.outcome.gaps import GapCode

TRANSFER = {"from": 0, "to": 1, "amount": 2}
SETS = ("add", 1, 2, [1], [2, 1], {})
MODELS = {
    "set": SETS,
    "set-full": SETS,
    "g-set": SETS,
    "eventual-counter": ("add", 5, 3, 5, 8, {}),
    "counter": ("add", 5, 3, 5, 8, {"final_only": True}),
    "bank": ("transfer", TRANSFER, TRANSFER, [8, 12], [6, 14], {"opening_balance": 10}),
    "list-append": (
        "txn",
        *([["append", 0, element]] for element in (1, 2)),
        *([["r", 0, result]] for result in ([1], [1, 2])),
        {"consistency": "serializable"},
    ),
    "rw-register": (
        "txn",
        *([["w", 0, value]] for value in (1, 2)),
        *([["r", 0, value]] for value in (1, 2)),
        {"consistency": "serializable"},
    ),
}


def history_of(folder, model, reads):
    """Each of *reads* is a node, and whether it has the write whose outcome is unknown."""
    f, acknowledged, unknown, without, with_it, _ = MODELS[model]
    events = []
    for process, value, end in ((0, acknowledged, "ok"), (1, unknown, "info")):
        events += [{"process": process, "type": t, "f": f, "value": value} for t in ("invoke", end)]
    for process, (node, has_it) in enumerate(reads, 2):
        read = {"process": process, "f": "read", "final": True, "node": node}
        if f == "txn":
            read |= {"f": f, "value": [["r", 0, None]]}
        result = with_it if has_it else without
        events += [read | {"type": "invoke"}, read | {"type": "ok", "value": result}]
    (path := folder / "history.jsonl").write_text("".join(f"{json.dumps(e)}\n" for e in events))
    return load_history(path, model)


@pytest.mark.parametrize("model", MODELS)
def test_final_reads_that_differ_are_unknown_and_are_repeated(tmp_path, model):
    history, options = history_of(tmp_path, model, [("n1", 0), ("n2", 1)]), MODELS[model][-1]

    check = check_history(history, model, **options)

    assert (check.valid.value, [gap.code for gap in check.gaps]) == ("unknown", [GapCode.DIVERGED])
    assert check.missing
    assert check_without_agreement(history, model, **options).valid.value == "true"


@pytest.mark.parametrize("model", MODELS)
def test_a_later_round_that_agrees_passes(tmp_path, model):
    history = history_of(tmp_path, model, [("n1", 0), ("n2", 1), ("n1", 1), ("n2", 1)])
    assert check_history(history, model, **MODELS[model][-1]).valid.value == "true"


def test_registers_may_differ_at_a_level_that_needs_no_coordination(tmp_path):
    history = history_of(tmp_path, "rw-register", [("n1", 0), ("n2", 1)])
    assert check_history(history, "rw-register", consistency="read-committed").valid.value == "true"
