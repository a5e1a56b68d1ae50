"""Histories in the two layouts of Maelstrom, and the share of their requests that succeeded."""

import json

import pytest

from jepsen_lite.checkers import check_history, load_history
from jepsen_lite.checkers.availability import check_availability
from jepsen_lite.checkers.echo import ERROR_RESPONSE
from jepsen_lite.cli import main
from jepsen_lite.outcome.verdict import Verdict
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    final,
    history_of,
    in_sequence,
    run_checker,
)

TRUE, UNKNOWN, FALSE = Verdict


def write(folder, layout, rows):
    """Write *rows* of (process, type, f, value, is_final). Only EDN can mark a final read."""
    lines = [
        f"{process}\t:{kind}\t:{f}\t{value}"
        if layout == "txt"
        else f"{{:process {process}, :type :{kind}, :f :{f}, :value {value}"
        f"{', :final? true' * is_final}}}"
        for process, kind, f, value, is_final in rows
    ]
    path = folder / f"history.{layout}"
    path.write_text("\n".join(lines) + "\n")
    return path


def did(process, f, value, result=None, kind="ok", *, is_final=False):
    return [(process, "invoke", f, value, is_final), (process, kind, f, result or value, is_final)]


def verdict(path, model):
    return check_history(load_history(path, model), model).valid


# The model, its write, a read without that write, and a read with it.
CONVERGING = [("g-counter", "add", "0", "3"), ("broadcast", "broadcast", "[]", "[3]")]


@pytest.mark.parametrize("model, f, old, new", CONVERGING)
@pytest.mark.parametrize("layout", ["txt", "edn"])
@pytest.mark.parametrize("behind", [None, 0, 1, 2])
def test_the_final_read_of_every_client_is_checked(tmp_path, model, f, old, new, layout, behind):
    rows = did(0, f, 3) + did(1, "read", "nil", old)
    rows += did(7, "read", "nil", old) + did(7, "read", "nil", kind="info")
    for process in range(3):
        rows += did(process, "read", "nil", old if process == behind else new, is_final=True)

    assert verdict(write(tmp_path, layout, rows), model) is (TRUE if behind is None else FALSE)


@pytest.mark.parametrize("model, f, old, new", CONVERGING)
def test_a_read_that_may_not_be_final_neither_passes_nor_fails(tmp_path, model, f, old, new):
    add, stale, fresh = did(0, f, 3), did(1, "read", "nil", old), did(2, "read", "nil", new)

    def verdict_for(*rows):
        return verdict(write(tmp_path, "txt", rows), model)

    assert verdict_for(*add, *stale, *fresh) is UNKNOWN
    assert verdict_for(*add, *fresh, *did(0, f, 4)) is UNKNOWN
    assert verdict_for(*add, *fresh, *stale) is FALSE
    assert verdict_for(*add, stale[0], fresh[0], stale[1], fresh[1]) is FALSE
    assert verdict_for(*stale, *add, *fresh) is TRUE
    assert verdict_for(add[0], *stale, add[1], *fresh, *did(0, f, 4, kind="fail")) is TRUE


@pytest.mark.parametrize("layout", ["txt", "edn"])
@pytest.mark.parametrize(
    "result, kind, valid",
    [
        ('{:type "echo_ok", :in_reply_to 2, :echo "b"}', "ok", TRUE),
        ('"b"', "ok", TRUE),
        ('{:type "echo_ok", :in_reply_to 2, :echo "c"}', "ok", FALSE),
        ('{:type "echo_ok"}', "ok", FALSE),
        ('{:echo "b"}', "ok", FALSE),
        ('"b"', "info", FALSE),
        ('"b"', "fail", FALSE),
    ],
)
def test_every_echo_must_return_its_text(tmp_path, layout, result, kind, valid):
    rows = did(0, "echo", '"a"') + did(0, "echo", '"b"', result, kind)

    assert verdict(write(tmp_path, layout, rows), "echo") is valid


@pytest.mark.parametrize(
    "fields, valid",
    [
        ({"type": "fail", "error": f"{ERROR_RESPONSE}error 13"}, FALSE),
        ({"type": "fail", "error": "n0 is down"}, TRUE),
        ({"type": "info"}, TRUE),
        ({"result": {"type": "echo_ok", "echo": "b"}}, FALSE),
    ],
)
def test_in_a_run_only_a_missing_echo_can_be_due_to_a_fault(fields, valid):
    echoes = in_sequence(Op("echo", "a"), Op("echo", "b", extra={"node": "n0"}, **fields))

    assert run_checker("echo", echoes).valid is valid


@pytest.mark.parametrize(
    "outcomes, share, valid",
    [
        (["ok", "ok"], 1, TRUE),
        (["ok", "fail"], 1, FALSE),
        (["ok", "info"], 1, FALSE),
        (["ok", None], 1, UNKNOWN),
        (["ok", "fail", None], 0.7, FALSE),
        (["ok", "fail"], 0.5, TRUE),
        (["ok", "fail"], 0.51, FALSE),
        (["ok"] * 7 + ["fail"] * 3, 0.7, TRUE),
        (["ok", "fail"], 0, TRUE),
        (["fail"], 0, UNKNOWN),
        ([], 0, UNKNOWN),
    ],
)
def test_availability_is_the_share_of_requests_that_succeeded(outcomes, share, valid):
    requests = [Op("generate", type=outcome) for outcome in outcomes]
    history, _ = history_of(in_sequence(*requests, final("n0", None, outcome="fail")), "unique-ids")

    assert check_availability(history.operations, share).valid is valid


@pytest.mark.parametrize(
    "last_id, share, code", [(2, "total", 1), (2, "0.6", 0), (1, "0.6", 1), (2, "all", 254)]
)
def test_a_file_must_satisfy_its_model_and_the_availability(tmp_path, capsys, last_id, share, code):
    rows = did(0, "generate", "nil", 1) + did(0, "generate", "nil", kind="fail")
    path = write(tmp_path, "edn", rows + did(0, "generate", "nil", last_id))

    with pytest.raises(SystemExit, match=f"^{code}$"):
        main(["check", "--json", "--model", "unique-ids", "--availability", share, str(path)])

    if code != 254:
        result = json.loads(capsys.readouterr().out)
        assert result["availability"]["ok_fraction"] == 2 / 3
        assert "2 of 3 requests succeeded" in result["message"]
        assert len(result.get("findings", ())) == code
