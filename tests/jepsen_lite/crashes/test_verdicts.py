"""The verdicts of crash tests of real processes, and their explanations."""

import mmap
import os
import re
import secrets
import signal
import sys
from contextlib import chdir
from functools import partial
from pathlib import Path

import pytest

from jepsen_lite import Verdict
from jepsen_lite.crashes import search, stages
from tests.jepsen_lite.crashes.programs import is_saved, old, save, sync

pytestmark = pytest.mark.long


@pytest.fixture(params=["fuse", pytest.param("ptrace", marks=pytest.mark.full)])
def crash(crash, request):
    return partial(crash, recorder=request.param)


def careless():
    save(steps=("sync file", "rename", "print"))


@pytest.mark.parametrize(
    "steps, advice",
    [
        (("rename", "sync directory", "print"), r"Sync [a-z]+ after call 2 \(write"),
        (("sync file", "rename", "print"), r"Sync the directory under test after call 4 \(rename"),
        (
            ("sync file", "rename", "print", "sync directory"),
            ".* wait for the sync at call 6 ",
        ),
    ],
)
def test_a_missing_sync_in_a_loop_is_one_failure_with_advice(crash, steps, advice):
    def run():
        for number in (1, 2):
            save(number, steps, name="".join(secrets.choice("klmnopq") for _ in range(8)))

    (failure,) = crash(run, is_saved, setup=old).failures

    assert re.match(advice, failure.advice)
    assert "1 similar place" in failure.advice
    assert any(call.is_harmed for call in failure.calls)
    with chdir(failure.folder / "files"), pytest.raises(ValueError, match=r"damaged|lost"):
        is_saved((failure.folder / "acknowledged.txt").read_text().splitlines())


def test_two_causes_are_both_reported(crash):
    result = crash(lambda: save(steps=("rename", "print")), is_saved, setup=old)
    found = {one.message: one.advice.partition(" (")[0] for one in result.failures}
    assert found == {
        "ValueError: the file is damaged": "Sync t after call 2",
        "ValueError: an update was lost": "Sync the directory under test after call 3",
    }


def test_a_sync_is_advised_although_another_cause_has_the_same_message(crash):
    run = "printf 1 > t; mv f backup; mv t f; echo index > i; mv i index"
    result = crash(run, "grep -qs '[01]' f", setup=old)
    assert {one.advice.partition(" call ")[0] for one in result.failures} == {
        "Sync t after",
        "The check also fails after `kill -9` before",
    }


def test_each_directory_of_a_new_path_is_advised(crash):
    run, check = "mkdir -p a/b; touch a/b/f; echo 1", "! read line || test -e a/b/f"
    result = crash(run, check, crash_model="strict")
    for directory in ("under test", "a", "a/b"):
        assert f"the directory {directory} after" in str(result)


def test_no_sync_is_advised_for_a_rewrite_in_place(crash):
    result = crash("printf 111111111 > f; echo 1", is_saved, setup=old)
    (damage,) = (one for one in result.failures if "damaged" in one.message)
    assert "`kill -9` before call 2" in damage.advice


def test_a_rewrite_in_place_is_one_failure_although_the_messages_differ(crash):
    check = "test -s f || echo empty; grep -q '[01]' f"
    (failure,) = crash("printf 111111111 > f", check, setup=old).failures
    assert "`kill -9`" in failure.advice
    assert failure.other_messages


def test_a_recording_gives_the_same_result_again_with_any_number_of_jobs(crash):
    first = crash(careless, is_saved, setup=old, jobs=1)
    second = crash(None, is_saved, replay=first.folder, jobs=3)
    assert first.verdict is Verdict.FALSE
    assert str(second).replace(str(second.folder), str(first.folder)) == str(first)


def test_a_pass_says_what_was_left_out(crash):
    result = crash(save, is_saved, setup=old, states=2)
    assert result.passed
    assert re.search(
        r"Tried 2 crash points and 2 distinct .* Left out 1 point and at least [1-9]", str(result)
    )


@pytest.mark.parametrize(
    "run, check, reason",
    [
        ("cat f; sync f", is_saved, "wrote nothing"),
        (save, "true", "garbled"),
        (save, "test -e f", "garbled"),
        ("echo 1 > g", is_saved, "garbled"),
        ("touch g", "true", "emptied directory"),
        ("ln -s ../outside g; echo 1 > g", is_saved, "symlink"),
    ],
)
def test_a_test_that_could_not_fail_is_unknown(crash, run, check, reason):
    result = crash(run, check, setup=old)
    assert result.verdict is Verdict.UNKNOWN
    assert reason in result.headline


def test_a_durable_removal_passes(crash):
    assert crash("rm f; sync .; echo gone", "! read line || test ! -e f", setup=old)


async def never_awaited(acknowledged):
    raise AssertionError


@pytest.mark.parametrize(
    "options, error",
    [
        ({"check": "false"}, "check fails without a crash"),
        ({"check": lambda _: False}, "returned False"),
        ({"check": lambda _: pytest.fail("no")}, "Failed: no"),
        ({"check": "grep 1 f"}, "from before the run"),
        ({"check": "mkdir ../once"}, "fails without a crash"),
        ({"check": never_awaited}, "plain function"),
        ({"run": "./missing"}, "OLDPWD"),
        ({"run": signal.pause, "setup": None, "timeout": 0.05}, "raise --timeout"),
        ({"run": None}, "either --run or --replay"),
        ({"setup": "exit 3"}, "setup fails"),
        ({"errors": "EIO,EPERM"}, "EPERM"),
        ({"states": 0}, "--states"),
        ({"crash_model": "zfs"}, "zfs"),
        ({"recorder": "tape"}, "tape"),
        ({"directory": "/"}, "only the data"),
    ],
)
def test_a_mistake_in_the_test_is_a_usage_error(crash, options, error):
    with pytest.raises(ValueError, match=error):
        crash(**{"run": save, "check": is_saved, "setup": old, **options})


def test_a_failure_that_does_not_repeat_is_unknown(crash, tmp_path):
    def check(acknowledged):
        if Path("t").exists() and not (tmp_path / "failed").exists():
            (tmp_path / "failed").touch()
            raise OSError("the port is in use")
        is_saved(acknowledged)

    result = crash(save, check, setup=old, jobs=1)
    assert result.verdict is Verdict.UNKNOWN
    assert "the port is in use" in result.headline


def test_a_failure_is_unknown_if_a_loaded_library_may_have_the_old_boot_id(crash, tmp_path):
    (library := tmp_path / "libstore.so").write_text("/proc/sys/kernel/random/boot_id")
    with library.open("r+b") as file, mmap.mmap(file.fileno(), 0):
        result = crash(careless, is_saved, setup=old)
    assert result.verdict is Verdict.UNKNOWN
    assert "libstore.so" in result.headline


def test_a_check_that_dies_has_failed(crash):
    result = crash(careless, "! read line || grep -q 1 f || kill -9 0", setup=old)
    assert "killed by signal 9" in result.failures[0].message


@pytest.mark.full
def test_a_check_that_hangs_has_failed(crash, monkeypatch):
    monkeypatch.setattr(search, "TIMEOUTS_MAX", 1)
    monkeypatch.setattr(stages, "_generous_timeout", lambda _: 3)
    result = crash(careless, "! read line || grep -q 1 f || kill -STOP $$", setup=old, timeout=None)
    assert "timeout" in result.failures[0].message
    assert "the search stopped" in str(result)


@pytest.mark.parametrize("is_buffered", [False, True])
def test_buffered_output_is_pointed_out(crash, is_buffered):
    def run():
        sys.stdout.reconfigure(line_buffering=not is_buffered)
        save(1)
        save(2)

    result = crash(run, is_saved, setup=old)
    assert result.passed
    assert ("arrived together" in str(result)) == is_buffered


@pytest.mark.parametrize("is_synced", [False, True])
def test_stores_through_mmap_are_recorded(crash, is_synced):
    def run():
        with Path("f").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
            memory[:] = b"1" * 9
            if is_synced:
                memory.flush()
            print(1)  # noqa: T201

    assert crash(run, is_saved, setup=old).verdict.to_json() is is_synced


@pytest.mark.parametrize(
    "run, is_right",
    [
        ("printf 111111111 > t && sync t && mv t f && sync . && echo 1", True),
        ("printf 111111111 > t ; sync t && mv t f && sync . && echo 1", False),
        ("printf 111111111 > t && { sync t || sync t; } && mv t f && sync . && echo 1", False),
    ],
)
def test_an_ignored_error_and_a_retried_sync_are_caught(crash, run, is_right):
    result = crash(run, is_saved, setup=old, errors="EIO")
    assert result.verdict.to_json() is is_right
    assert "Injected 3 of 3" in str(result)
    assert all("fails with EIO" in failure.when for failure in result.failures)
    assert not any(failure.advice.startswith("Sync") for failure in result.failures)


@pytest.mark.parametrize("is_careful", [False, True])
def test_a_recovery_that_deletes_its_log_too_early_is_caught(crash, is_careful):
    def recover(acknowledged):
        if Path("log").exists():
            with Path("f").open("r+") as file:
                file.write("1" * 9)
            if is_careful:
                sync("f")
            Path("log").unlink()
        is_saved(acknowledged)

    result = crash("touch log; sync .; echo 1", recover, setup=old, during_recovery=True)
    assert result.verdict.to_json() is is_careful
    for failure in result.failures:
        assert "first power loss" in failure.when
        assert failure.advice.startswith("Sync f after")


def test_absolute_paths_and_background_processes_leave_the_real_directory_alone(crash, tmp_path):
    (place := tmp_path / "my data").mkdir()
    (place / "f").write_text("0" * 9)

    def check(acknowledged):
        os.chdir(place)
        is_saved(acknowledged)
        (place / "f").unlink()

    run = f"cd /; (cd '{place}'; printf 111111111 > t; sync t; mv t f; echo 1) &"
    (failure,) = crash(run, check, directory=place).failures

    assert "an update was lost" in failure.message
    assert {path.name: path.read_text() for path in place.iterdir()} == {"f": "0" * 9}


def test_the_check_has_another_boot_id_than_the_run(crash):
    boot = "/proc/sys/kernel/random/boot_id"
    check = f'! read id || {{ test "$id" != "$(cat {boot})" && test -e g; }}'
    assert crash(f"touch g; sync .; cat {boot}", check)
