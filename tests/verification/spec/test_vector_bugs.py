"""The vectors alone catch the catalogue's bugs in the handlers, except those that the README lists.

The core's own invariants are switched off here, because a port does not have them.
"""

import ast
import inspect
import re
from functools import cache
from importlib import import_module
from itertools import chain

import pytest

from huffleraft.playground.bugs import raised_by_core
from huffleraft.playground.patching import patched_code
from tests.bugs.known_bugs.bug import core
from tests.bugs.known_bugs.catalogue import ALL, BUGS
from tests.support.planted import first_in_ci
from tests.verification.spec import replay_vectors
from tests.verification.spec.recorded_vectors import MODELS, SPECIFICATION, missed, missed_refusals

pytestmark = pytest.mark.long

HANDLERS = {
    "commit": "advance_commit_index",
    "configuration": "is_quorum reached_by_quorum entering",
    "election": "handle_pre_vote_request handle_pre_vote_response handle_request_vote_request "
    "handle_request_vote_response is_up_to_date timeout _become_pre_candidate "
    "become_candidate _become_leader _to_electors",
    "follower": "handle_append_entries_request spliced",
    "in_force": "may_campaign must_stand_in",
    "log": "agrees_with",
    "progress": "agreed answered refused",
    "quorum": "is_majority reached_by_majority",
    "reads": "advance_rounds _begin _newest_confirmed",
    "replication": "handle_append_entries_response",
    "roles": "update_term become_follower acknowledge_leader",
    "rules": "_receive _dispatch",
    "snapshot": "handle_install_snapshot_request _installed handle_install_snapshot_response",
    "transfer": "handle_timeout_now",
}
"""The core's handlers of messages and of the election timer, and their helpers."""


@cache
def handler_sources(module):
    source = inspect.getsource(import_module(f"huffleraft.core.{module}"))
    found = {
        node.name: "".join(source.splitlines(keepends=True)[node.lineno - 1 : node.end_lineno])
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.FunctionDef)
    }
    return [found[name] for name in HANDLERS[module].split()]


def changes_a_handler(patch):
    module = patch.module.removeprefix("huffleraft.core.")
    start = patch.old.split("\n\n\n")[0]  # The quoted text may go on into the next function.
    return module in HANDLERS and any(start in source for source in handler_sources(module))


def listed_as_unseen():
    readme = (SPECIFICATION.folder / "README.md").read_text("utf-8")
    section = readme.split("### What vectors cannot see")[1].split("\n#")[0]
    rows = [line.split("|")[-2] for line in section.splitlines() if line.startswith("|")]
    return re.findall(r"`([\w-]+)`", " ".join(rows))


IN_HANDLERS = [bug.name for bug in ALL if any(map(changes_a_handler, bug.patches))]
UNSEEN = listed_as_unseen()
CASES_FIRST = sorted(MODELS, key=lambda name: "VectorsCases" not in MODELS[name].modules)


def first_difference(patches, monkeypatch):
    """Plant *patches*, and return the first difference from the vectors, or None."""
    monkeypatch.setattr(replay_vectors, "check_step", lambda *_: None)
    for function, code in patched_code(patches).items():
        monkeypatch.setattr(function, "__code__", code)
    replays = (replay(name) for name in CASES_FIRST for replay in (missed, missed_refusals))
    try:
        return next(chain.from_iterable(replays), None)
    except Exception as error:
        if not raised_by_core(error):
            raise
        return repr(error)


def test_the_correct_core_does_not_differ(monkeypatch):
    assert first_difference((), monkeypatch) is None


def test_the_readme_lists_only_bugs_in_the_handlers():
    assert len(IN_HANDLERS) > 100
    assert set(UNSEEN) <= set(IN_HANDLERS)


@pytest.mark.parametrize("name", first_in_ci(name for name in IN_HANDLERS if name not in UNSEEN))
def test_the_vectors_catch_a_bug_in_a_handler(name, monkeypatch):
    advice = "add a case that decides it, or list it in spec/README.md as one that vectors miss"
    assert first_difference(BUGS[name].patches, monkeypatch), advice


@pytest.mark.full
@pytest.mark.parametrize("name", UNSEEN)
def test_the_vectors_miss_each_bug_that_the_readme_lists(name, monkeypatch):
    assert first_difference(BUGS[name].patches, monkeypatch) is None


@pytest.mark.parametrize(
    "comparison",
    [
        "last_log_id.term >= server.log.last_id.term",
        "last_log_id > server.log.last_id",
        "last_log_id >= server.log.last_id or last_log_id.index > server.log.last_index",
    ],
    ids=["only-the-term", "strictly-better", "any-longer-log"],
)
def test_the_vectors_catch_another_wrong_election_restriction(comparison, monkeypatch):
    wrong = core("election", "last_log_id >= server.log.last_id", comparison)
    assert first_difference((wrong,), monkeypatch)
