"""The table of faults decides what each name selects, and why a kind is left out."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from jepsen_lite.nemeses import machine
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.catalogue import fault_names, kinds_named, unselected
from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.obstacles import why_unusable
from jepsen_lite.nemeses.table import Need
from jepsen_lite.nemeses.tracks import Track
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect
from jepsen_lite.target import Target
from jepsen_lite.targets.huffleraft.nemeses.choice import choose_faults
from jepsen_lite.targets.huffleraft.nemeses.table import MIXED
from tests.jepsen_lite.nemeses.fakes import FakeLossyNetwork
from tests.jepsen_lite.nemeses.test_any_target import target_with
from tests.jepsen_lite.run.sweep.model import Network

WITH_LEADER = target_with(leader=None)
ROWS = (*BUILT_IN, *BUILT_IN.without_leader())


@pytest.fixture(autouse=True)
def capable_machine(monkeypatch):
    monkeypatch.setattr(machine, "why_unavailable", lambda: None)
    monkeypatch.setattr(machine, "adapted_library", lambda: b"")
    monkeypatch.setattr("jepsen_lite.nemeses.obstacles.unchangeable_clocks", lambda _: None)


def names_of(kinds):
    return [kind.name for kind in kinds]


def subjects(gaps, code):
    return [gap.subject for gap in gaps if gap.code == code]


class CapableNetwork(FakeLossyNetwork, Network): ...


def code_of(kind, size, cannot_cut=None):
    network = CapableNetwork()
    network.cannot_cut = cannot_cut
    cluster = SimpleNamespace(nodes=range(size), proxy=network, can_replace=True)
    gap = why_unusable(kind, cluster, size)
    return gap and gap.code


def test_each_row_agrees_with_its_kind():
    for row in (*ROWS, *MIXED):
        assert (row.kind.name, row.kind.needs_fuse) == (row.name, Need.FUSE in row.needs)
        assert row.kind.needs_disks == (Need.DISKS in row.needs or Need.FUSE in row.needs)


def test_each_kind_can_be_named_unless_it_needs_a_leader():
    for row in BUILT_IN:
        assert kinds_named(row.name, WITH_LEADER) == (row.kind,)
        if Need.LEADER in row.needs:
            with pytest.raises(ValueError, match=rf"{row.name} needs a target that defines leader"):
                kinds_named(row.name, Target())
        else:
            assert names_of(kinds_named(row.name, Target())) == [row.name]


@pytest.mark.parametrize("size", range(1, 6))
def test_a_small_cluster_and_a_machine_that_cannot_cut_links_get_different_gaps(size):
    for row in ROWS:
        too_small = "not-applicable" if size < row.least_nodes else None
        no_cuts = "machine-cannot" if Need.CUTS in row.needs else None

        assert code_of(row.kind, size) == too_small, row.name
        assert code_of(row.kind, size, "no sock_diag") == (too_small or no_cuts), row.name


def test_a_kind_without_a_row_is_never_dropped_silently():
    kind = Kind("own", Track.NETWORK, lambda *_: None, lambda _: 1)

    assert code_of(kind, 3) is None
    assert code_of(kind, 1) == "not-applicable"
    assert code_of(replace(kind, obstacle=lambda _: "it has no switch"), 3) == "out-of-reach"


@pytest.mark.long
@pytest.mark.parametrize("hooks", [{}, {"leader": None}])
def test_no_built_in_name_displaces_or_blocks_a_fault_of_the_target(hooks):
    usual = fault_names(target_with(**hooks))
    for name in {*MIXED.names(), "delay"} - {"all", "none"}:
        target = target_with(extra_faults={name: print}.copy, **hooks)

        (own,) = kinds_named(name, target)
        names = fault_names(target)

        assert (own.name, own.obstacle) == (name, None)
        assert sorted(names_of(names["all"])) == sorted({name, *names_of(usual["all"])})
        for other in names.keys() - {name, "all", "everything"}:
            assert names[other] == tuple(kind for kind in usual[other] if kind.name != name)


def test_a_built_in_kind_that_the_target_replaces_is_reported():
    target = target_with(extra_faults=lambda: {"crash": print})

    assert subjects(unselected(kinds_named("all", target), target), "not-applicable") == ["crash"]


@pytest.mark.parametrize("target", [Target(), WITH_LEADER])
@pytest.mark.parametrize(
    "faults, expected",
    [
        ("all", ["graceful-restart", "power-loss", "disk", "clock-jump"]),
        (
            "all,power-loss,slow-disk,bit-flip,clock-jump",
            ["graceful-restart", "disk-full", "fsync-error"],
        ),
        ("everything", []),
    ],
)
def test_unselected_faults_are_listed_by_group(target, faults, expected):
    gaps = unselected(kinds_named(faults, target), target)

    last = ["outage"] * (faults != "everything")
    for_leader = ["reelection"] * (target is WITH_LEADER and faults != "everything")
    assert subjects(gaps, "not-selected") == [*expected, *for_leader, *last]
    assert all(("missing fsync" in gap.reason) == (gap.subject == "power-loss") for gap in gaps)


def test_a_complete_group_is_listed_instead_of_its_kinds():
    partitions = names_of(BUILT_IN.kinds(["partition"]))

    assert BUILT_IN.shortened(partitions) == ("partition",)
    assert BUILT_IN.shortened(partitions[:3]) == ("isolate", "halves")


@pytest.mark.long
@pytest.mark.parametrize("size", [3, 5])
@pytest.mark.parametrize("simulated", [False, True])
@pytest.mark.parametrize("faults", ["all", "everything", "kill-all-together"])
def test_mixed_is_narrowed_by_exactly_the_chosen_kinds_without_an_effect(size, simulated, faults):
    choice = choose_faults([faults], size, simulated=simulated, power_loss=not simulated)
    chosen = set(names_of(choice.kinds))

    assert {gap.effect for gap in choice.gaps(chosen)} == {GapEffect.INFORMS}
    for name in chosen:
        assert subjects(choice.gaps(chosen - {name}), "not-reached") == [name]


def test_mixed_does_not_advise_more_time_for_a_kind_that_the_nemesis_has_explained():
    choice = choose_faults(["isolate", "power-loss"], 3, simulated=False)
    explained = [Gap(GapCode.OUT_OF_REACH, "isolate"), Gap(GapCode.METHOD_LIMIT, "power-loss")]

    assert subjects(choice.gaps((), explained), "not-reached") == ["power-loss"]


@pytest.mark.parametrize(
    "size, expected", [(2, ["kill-all"]), (3, ["kill-all", "kill-all-late-return"])]
)
def test_kill_all_under_mixed_includes_the_late_return_if_it_fits(size, expected):
    assert names_of(choose_faults(["kill-all"], size, simulated=True).kinds) == expected
