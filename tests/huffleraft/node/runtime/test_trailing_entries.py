"""How much of its log a node keeps after a snapshot."""

from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.cli.serve.commands import serve
from huffleraft.cli.serve.validation import build_settings
from huffleraft.core import Entry, Limits, Log
from huffleraft.core.snapshot import compaction_base
from huffleraft.node.settings import NodeSettings


def base_after_snapshot(log, limits):
    return compaction_base(SimpleNamespace(log=log, limits=limits), log.last_index)


def served_limits(**flags):
    words = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items()]
    with serve.make_context("serve", ["--data-dir=.", *words]) as context:
        return build_settings(serve.build_options(context)).limits


def test_by_default_a_follower_can_miss_30_000_small_writes():
    log = Log(entries=(Entry(1, index, bytes(200)) for index in range(1, 30_002)))
    assert base_after_snapshot(log, NodeSettings().limits) == 1


@pytest.mark.parametrize("every, kept", [(10, 1_000), (5_000, 5_000), (90_000, 90_000)])
def test_a_node_keeps_one_interval_between_snapshots_and_at_least_1_000_entries(every, kept):
    assert NodeSettings(snapshot_entries=every).limits == Limits(trailing_entries=kept)
    assert served_limits(snapshot_entries=every) == Limits(trailing_entries=kept)


@pytest.mark.parametrize("kept", [0, Limits().trailing_entries])
def test_a_given_limit_is_not_changed(kept):
    limits = Limits(trailing_entries=kept)
    assert NodeSettings(limits=limits).limits == limits
    assert served_limits(trailing_entries=kept) == limits


@given(st.lists(st.integers(0, 4), max_size=12), st.integers(0, 12), st.integers(0, 20))
def test_the_longest_suffix_within_both_limits_is_kept(sizes, entries, size):
    log = Log(entries=(Entry(1, index, bytes(one)) for index, one in enumerate(sizes, 1)))
    suffixes = (sizes[start:] for start in range(len(sizes) + 1))
    kept = next(one for one in suffixes if len(one) <= entries and sum(one) <= size)
    limits = Limits(trailing_entries=entries, trailing_bytes=size)
    assert base_after_snapshot(log, limits) == len(sizes) - len(kept)
