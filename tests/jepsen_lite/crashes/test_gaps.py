"""A crash test reports its gaps, and does not blame a program for the machine's limits."""

import json
import os
import sqlite3
from contextlib import closing

import msgspec
import pytest

from jepsen_lite import Verdict
from jepsen_lite.crashes import findings
from jepsen_lite.crashes.sandbox import Exit
from jepsen_lite.machine.disks import global_syncs, seccomp
from jepsen_lite.outcome.gaps import GapCode, GapEffect
from tests.jepsen_lite.crashes.programs import is_saved, old, save

pytestmark = pytest.mark.long

NEEDS_SYNCFS = "printf 111111111 > t; sync -f .; mv t f"


def codes(result):
    return [gap.code for gap in result.gaps if gap.effect is not GapEffect.INFORMS]


def execute(statement):
    with closing(sqlite3.connect("db", isolation_level=None)) as database:
        return database.execute(statement).fetchall()


def is_atomic(_):
    assert execute("select * from t") in ([], [(1,), (2,)])


@pytest.mark.parametrize(
    "setup, run, check",
    [
        (old, save, is_saved),
        (old, lambda: save(steps=("sync file", "rename")), is_saved),
        (
            lambda: execute("create table t(x)"),
            lambda: execute("insert into t values (1), (2)"),
            is_atomic,
        ),
    ],
)
def test_a_correct_program_gets_a_plain_pass_from_a_small_budget(crash, setup, run, check):
    result = crash(run, check, setup=setup, states=40, fail_on_gaps=True)
    assert result.passed
    assert "in part" not in str(result)


@pytest.mark.parametrize(
    "options, code",
    [
        ({"states": 2}, GapCode.OVER_BUDGET),
        ({"states": 3, "errors": "EIO,ENOSPC"}, GapCode.OVER_BUDGET),
    ],
)
def test_a_pass_in_part_is_unknown_with_fail_on_gaps(crash, options, code):
    options = {"run": save, "check": is_saved, "setup": old, **options}
    result = crash(**options)
    first, *_, last = str(result).splitlines()

    assert set(codes(result)) == {code}
    assert "passed in part" in first
    assert last.startswith("verdict: true, passed in part")
    assert json.loads((result.folder / "results.json").read_text())["gaps"][0]["code"] == code
    assert crash(**options, fail_on_gaps=True).verdict is Verdict.UNKNOWN


def test_a_check_that_ignores_the_only_promise_does_not_pass(crash):
    result = crash(save, lambda _: is_saved([]), setup=old)
    assert (result.verdict, codes(result)) == (Verdict.UNKNOWN, [GapCode.PROMISES_UNSEEN])


def test_syncs_are_seen_although_the_kernel_rejects_the_newest_flag(crash, monkeypatch):
    monkeypatch.setattr(seccomp, "_WAIT_KILLABLE", 1 << 20)
    assert crash(NEEDS_SYNCFS, is_saved, setup=old, fail_on_gaps=True)


@pytest.mark.parametrize("name, result", [("install_filter", None), ("is_hidden", True)])
def test_unseen_syncs_allow_neither_an_accusation_nor_a_plain_pass(
    crash, monkeypatch, name, result
):
    with monkeypatch.context() as patch:
        patch.setattr(global_syncs, name, lambda *_: result)
        patch.setattr(global_syncs, "_pass_on", lambda *_: True)
        doubted = crash(NEEDS_SYNCFS, is_saved, setup=old, recorder="fuse")
        passed = crash(
            NEEDS_SYNCFS.replace("; mv", "; sync t; mv"), is_saved, setup=old, recorder="fuse"
        )

    assert (
        doubted.verdict is crash(None, is_saved, replay=doubted.folder).verdict is Verdict.UNKNOWN
    )
    assert "this machine" in doubted.headline
    assert (passed.verdict, codes(passed)) == (Verdict.TRUE, [GapCode.SYNCS_UNSEEN])


def test_only_open_descriptors_are_closed(crash, monkeypatch):
    monkeypatch.delattr(os, "closerange")
    assert crash(NEEDS_SYNCFS, is_saved, setup=old, fail_on_gaps=True)


@pytest.mark.parametrize("status", [None, 1])
@pytest.mark.parametrize("jobs", [1, 64])
def test_only_a_timeout_among_several_checks_is_blamed_on_the_machine(status, jobs):
    gap = findings._unconfirmed(Exit(status, ""), jobs)
    assert gap.effect is GapEffect.VOIDS
    assert (gap.code is GapCode.OVERLOADED) == ((status, jobs) == (None, 64))


@pytest.mark.parametrize("field, verdict", [("doubts", Verdict.UNKNOWN), ("notes", Verdict.TRUE)])
def test_the_sentences_of_an_old_recording_keep_their_effect(crash, field, verdict):
    path = crash(save, is_saved, setup=old).folder / "recording"
    stored = msgspec.msgpack.decode(path.read_bytes()) | {"version": 1, field: ["Some words."]}
    del stored["gaps"]
    path.write_bytes(msgspec.msgpack.encode(stored))

    result = crash(None, is_saved, replay=path.parent)

    assert result.verdict is verdict
    assert "Some words." in str(result)


@pytest.mark.parametrize("recorder", ["fuse", "ptrace"])
def test_only_fuse_leaves_the_order_of_stores_untested(crash, recorder):
    result = crash("mkdir d", "true", recorder=recorder)
    remedies = [gap.remedy for gap in result.gaps if "mmap" in gap.subject]
    assert remedies == (["add --recorder ptrace"] if recorder == "fuse" else [])
