"""Compare what any number of nodes return with the reference model of one log."""

import math

from msgspec.structs import replace

from huffleraft.core.invariants import require
from huffleraft.node.kv.changes import KeyValue, get_previous
from huffleraft.node.kv.commands import decode_command
from huffleraft.node.kv.queries import Page, decode_answer
from huffleraft.node.kv.results import decode_result
from huffleraft.node.kv.transactions import Grant, iter_parts
from huffleraft.node.machine.results import Refused
from tests.huffleraft.node.kv import reference_adapter as adapter
from tests.huffleraft.node.kv.reference import commands, reads
from tests.huffleraft.node.kv.reference.validity import is_valid

LEASE_ID_LIMIT = 2**53
"""JavaScript cannot represent all integers from here on."""


class Referee:
    """The model's state and result at every index of a log. Checks raise InvariantViolation."""

    def __init__(self, state=None):
        self.state = state or commands.empty_state()
        """The newest state."""
        self.states = {self.state["index"]: self.state}
        self.entries = {}
        self.results = {}
        self.limits = adapter.current_limits()
        self._history_bytes = {}

    @classmethod
    def of(cls, log):
        """Return a referee that has applied all of *log*."""
        referee = cls()
        for entry in log:
            referee.apply(entry)
        return referee

    def apply(self, entry):
        """Apply *entry* to the model unless it is known already, and return the model's result."""
        if entry.index not in self.entries:
            require(entry.index == self.state["index"] + 1, "AppliedInOrder", "{}", entry)
            command = adapter.plain_command(entry.payload)
            self.state, result = commands.apply(self.state, entry.term, command, self.limits, _size)
            self.entries[entry.index], self.states[entry.index] = entry, self.state
            self.results[entry.index] = adapter.as_result(result)
            if self.state["level"] >= 4:
                self._history_bytes[entry.index] = reads.history_bytes(self.state)
        require(self.entries[entry.index] == entry, "AppliedTheSame", "{}", entry)
        return self.results[entry.index]

    # Commands

    def check_results(self, entries, results):
        """A node has applied *entries*, with these encoded *results*."""
        for entry, result in zip(entries, results, strict=True):
            self.apply(entry)
            self.check_result(entry.index, result)

    def check_result(self, index, result):
        found = adapter.without_sentence(decode_result(result)) if result else None
        if found != self.results[index]:
            command = adapter.plain_command(self.entries[index].payload)
            self._fail("ResultIsTheModels", command, found, self.results[index], index - 1)
        if self.states[index]["level"] >= 5:
            new = self.states[index]["leases"].keys() - self.states[index - 1]["leases"].keys()
            if too_large := {lease for lease in new if lease >= LEASE_ID_LIMIT}:
                parts = iter_parts(decode_command(self.entries[index].payload).transaction)
                chosen = {part.lease for part in parts if isinstance(part, Grant)}
                require(too_large <= chosen, "LeaseIdsFitADouble", "{}", found)

    def check_rejected(self, request, error):
        """The store has refused to encode a plain command or query."""
        require(not is_valid(request, self.limits), "ValidIsAccepted", "{}: {}", request, error)

    # Reads

    def check_answer(self, query, answer, index, *, settled=True):
        """A node whose state is at *index* has given this encoded *answer* to *query*.

        Unless the state was *settled* during the read, a range may have been measured earlier.
        """
        asked, found = adapter.plain_query(query), adapter.without_sentence(decode_answer(answer))
        require(is_valid(asked, self.limits), "InvalidIsRejected", "{}", asked)
        limits = self.limits
        if not settled:
            limits = limits | {"SELECTED_BYTES_MAX": -1 if isinstance(found, Refused) else math.inf}
        expected = adapter.as_answer(reads.answer(self.states[index], asked, limits))
        if found != expected and not self._is_shorter_page(asked, found, expected):
            self._fail("AnswerIsTheModels", asked, found, expected, index)

    def _is_shorter_page(self, asked, found, expected):
        """A page may end early once it has a key. Its `next` need not be a key, but skips none."""
        if not (isinstance(found, Page) and found.keys and found.next is not None):
            return False
        state = self.states[expected.applied_index]
        rest, followed = (
            reads.answer(state, asked | {"after": after}, self.limits)
            for after in (found.keys[-1].key, found.next)
        )
        start = replace(expected, keys=expected.keys[: len(found.keys)], next=found.next)
        return found == start and followed == rest

    def changes(self, bounds, after, until):
        """Return each index between the two that changes keys within any of *bounds*, with them."""
        found = []
        for index in range(after + 1, until + 1):
            state = self.states[index]
            changed = {one["key"]: one for pair in bounds for one in reads.changes(state, *pair)}
            if keys := sorted(changed, key=str.encode):
                found.append((index, [KeyValue(**changed[key]) for key in keys]))
        return found

    def check_changes(self, bounds, after, until, changes, previous_from=None):
        """A watch of the keys within *bounds* has reported *changes* between the two indexes.

        With *previous_from* it reports the replaced values that were written from that index on.
        """
        found = [
            (change.index, sorted(change.keys, key=lambda one: one.key.encode()))
            for change in changes
        ]
        expected = self.changes(bounds, after, until)
        require(found == expected, "ChangesAreTheModels", "{}: {}, not {}", bounds, found, expected)
        if previous_from is not None:
            for change in changes:
                self._check_previous(change, previous_from)

    def _check_previous(self, change, known_from):
        before = self.states[change.index - 1]["keys"]
        replaced = {
            KeyValue(one.key, **before[one.key])
            for one in change.keys
            if one.key in before and one.version != 1
        }
        known = {one for one in replaced if one.index >= known_from}
        found = set(get_previous(change))
        require(known <= found <= replaced, "PreviousIsTheModels", "{}, not {}", change, replaced)

    # What a node keeps in memory

    def check_memory(self, machine):
        """The sessions, leases and history of *machine* are those of the model."""
        state = self.states[machine.last_applied]
        rows = machine._sessions._by_use
        sessions = {key: (row.sequence, row.used_index) for key, row in rows.items()}
        expected = {key: (one["sequence"], one["used"]) for key, one in state["sessions"].items()}
        require(sessions == expected, "SessionsAreTheModels", "{}, not {}", sessions, expected)
        leases = {one: reads.ttl_of(state, one) for one in state["leases"]}
        require(
            machine.leases == leases, "LeasesAreTheModels", "{}, not {}", machine.leases, leases
        )
        if state["level"] >= 4:
            self._check_history(machine.watches.history.first, machine.last_applied)

    def _check_history(self, first, index):
        """A node at *index* has the changes from *first* on: HISTORY_BYTES, give or take a part."""
        sizes = {at: size for at, size in self._history_bytes.items() if at <= index}
        kept = sum(size for at, size in sizes.items() if at >= first)
        part, limit = self.limits["_PART_BYTES"] + max(sizes.values()), self.limits["HISTORY_BYTES"]
        # The store also counts up to 16 bytes of metadata for each change, so less than a tenth.
        is_enough = kept == sum(sizes.values()) or 1.1 * (kept + part) > limit
        require(is_enough and kept <= max(limit, part), "HistoryHasItsSize", "{} bytes", kept)

    def _fail(self, name, request, found, expected, index):
        text = "{}\n  store: {}\n  model: {}\n  state: {}"
        require(False, name, text, request, found, expected, self.states[index])


def _size(answer, owner):
    return len(adapter.kept_answer(answer, owner))
