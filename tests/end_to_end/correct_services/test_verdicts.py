"""Each correct service has recorded verdicts, and a run must match the best of them."""

from itertools import product

import pytest

from tests.end_to_end.correct_services import __main__ as program
from tests.end_to_end.correct_services.catalogue import SERVICES, Service
from tests.end_to_end.correct_services.checkout import HERE, Checkout, Run
from tests.end_to_end.correct_services.verdicts import (
    MODES,
    RECORDS,
    Verdict,
    read_records,
    required_verdict,
    write_records,
)

NAMES = sorted(service.name for service in SERVICES)


def test_every_target_is_in_the_catalogue():
    assert sorted(file.parent.name for file in HERE.glob("services/*/target.py")) == NAMES


def test_every_service_has_a_record_for_every_recorded_release():
    records = read_records()
    releases = {"0.7.0", "0.8.0", *(release for _, release in records)}

    assert set(records) == set(product(NAMES, releases))


def test_the_best_verdict_of_any_release_is_required_in_each_mode():
    records = {
        ("cache", "0.1.0"): {"plain": Verdict.PASS_IN_PART, "fail-on-gaps": Verdict.UNKNOWN},
        ("cache", "0.2.0"): {"plain": Verdict.PASS, "fail-on-gaps": Verdict.FALSE},
        ("cache", "0.3.0"): {"plain": Verdict.UNKNOWN, "fail-on-gaps": Verdict.FALSE},
        ("other", "0.3.0"): {"plain": Verdict.PASS, "fail-on-gaps": Verdict.PASS},
    }
    cache = Service("cache", "")

    assert required_verdict(records, cache, "plain") is Verdict.PASS
    assert required_verdict(records, cache, "fail-on-gaps") is Verdict.UNKNOWN


def test_a_sufficient_verdict_lowers_the_requirement_only_in_its_mode():
    records = {("cache", "0.1.0"): dict.fromkeys(MODES, Verdict.PASS)}
    cache = Service("cache", "", sufficient={"plain": Verdict.PASS_IN_PART})

    assert required_verdict(records, cache, "plain") is Verdict.PASS_IN_PART
    assert required_verdict(records, cache, "fail-on-gaps") is Verdict.PASS


@pytest.mark.parametrize(
    "exit_code,effect,verdict",
    [
        (0, "informs", Verdict.PASS),
        (0, "narrows", Verdict.PASS_IN_PART),
        (2, "narrows", Verdict.UNKNOWN),
        (1, "narrows", Verdict.FALSE),
        (255, "informs", Verdict.ERROR),
    ],
)
def test_a_verdict_follows_from_the_exit_code_and_the_gaps(exit_code, effect, verdict):
    assert Verdict.of_run(exit_code, [{"effect": effect}]) is verdict


def test_writing_the_records_again_changes_nothing(tmp_path):
    write_records(read_records(), tmp_path / "verdicts.csv")

    assert (tmp_path / "verdicts.csv").read_bytes() == RECORDS.read_bytes()


def test_a_worse_verdict_fails_with_its_summary_and_a_command_to_repeat_it(monkeypatch, capsys):
    monkeypatch.setattr(program, "STAGGER_SECONDS", 0)
    monkeypatch.setattr(Checkout, "release", lambda _: "0.1.0")
    monkeypatch.setattr(Checkout, "run", lambda *_: Run(Verdict.PASS_IN_PART, "a summary", 1))

    assert program.main(["pool", "--seed=7"]) == 1
    assert f"a summary\nTo repeat: {program.PROGRAM} pool --seed 7\n" in capsys.readouterr().out


def test_a_folder_without_jepsen_lite_is_not_mistaken_for_the_installed_release(tmp_path):
    with pytest.raises(ValueError, match="cannot be imported from"):
        Checkout(tmp_path).release()
