"""Account for a bank's transfers in its final balances.

The money in a group of accounts changes only by the transfers that enter or leave the group: all
that were acknowledged, and some of those with an unknown outcome. The fewer of the latter, the less
they can hide.

If the pairs of accounts that exchange money form a tree, each pair is the only link between two
groups. The balances then show the net amount that each pair has moved, and checking each pair is as
good as trying every choice of the unknown transfers. Accounts on a cycle are checked one by one.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from jepsen_lite.checkers.evidence import end_of, finding, is_failed, is_ok, mention
from jepsen_lite.checkers.subset_sums import SubsetSums
from jepsen_lite.history import MalformedHistory, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Finding
from jepsen_lite.support.values import counted, join_names, show

PROOF_TRANSFERS_MAX: Final = 6

Balances = Mapping[str, int | None]


class _Transfer(NamedTuple):
    operation: Operation
    source: str
    destination: str
    amount: int


class _Group:
    """Some *accounts*, and the *transfers* to and from the others, as of the line *line*."""

    def __init__(
        self, accounts: frozenset[str], transfers: Sequence[_Transfer], opening: int, line: int
    ) -> None:
        self.accounts = accounts
        self.expected = opening * len(accounts)
        self.acknowledged: list[Operation] = []
        self.optional: list[int] = []
        for operation, source, destination, amount in transfers:
            if gain := amount * ((destination in accounts) - (source in accounts)):
                if is_ok(operation) and end_of(operation) < line:
                    self.acknowledged.append(operation)
                    self.expected += gain
                else:
                    self.optional.append(gain)
        self.sums = SubsetSums(self.optional)

    def held(self, balances: Balances) -> int:
        return sum(balances.get(account) or 0 for account in self.accounts)

    def allows(self, balances: Balances) -> bool:
        return self.held(balances) - self.expected in self.sums

    def can_hide_a_loss(self) -> bool:
        """Return whether the unknown transfers can add up to over a tenth of the likely totals."""
        spread = sum(map(abs, self.optional))
        return not self.sums.is_exact or 10 * ((1 << len(self.optional)) - 1) > spread


class Audit:
    """Compares the *finals*, which are reads with their balances, with *transfers*.

    Every account started with *opening*.
    """

    def __init__(
        self,
        transfers: Sequence[Operation],
        finals: Sequence[tuple[Operation, Balances]],
        opening: int,
    ) -> None:
        possible = [_parse(transfer) for transfer in transfers if not is_failed(transfer)]
        line = min(read.invoked_at for read, _ in finals)
        pairs = {frozenset((one.source, one.destination)) for one in possible}
        groups = sorted(set(_groups(set(finals[0][1]).union(*pairs), pairs)), key=sorted)
        self._groups = [_Group(one, possible, opening, line) for one in sorted(groups, key=len)]
        self._finals = finals

    def findings(self) -> Iterator[Finding]:
        """Yield a finding if the transfers cannot explain some final read."""
        wrong = [
            (read, group, group.held(balances))
            for read, balances in self._finals
            for group in [one for one in self._groups if not one.allows(balances)][:1]
        ]
        for read, group, held in wrong[:1]:
            names = join_names(sorted(group.accounts), "and")
            which = f"accounts {names} together" if len(group.accounts) > 1 else f"account {names}"
            transfers = counted(len(group.acknowledged), "acknowledged transfer")
            sentences = [
                f"{mention(read)} returned {held:,} for {which}.",
                f"After {transfers} in or out, that should be {group.expected:,}.",
            ]
            if group.optional:
                unknown = counted(len(group.optional), "transfer")
                sentences.append(f"The {unknown} with an unknown outcome cannot explain the rest.")
            if len(group.acknowledged) > PROOF_TRANSFERS_MAX:
                sentences.append(f"Only the last {PROOF_TRANSFERS_MAX} transfers are listed.")
            share = f"{len(wrong):,} of {counted(len(self._finals), 'final read')}"
            yield finding(
                "wrong-balance",
                f"Transfers were lost or wrongly applied: {share} returned the wrong balances.",
                (*group.acknowledged[-PROOF_TRANSFERS_MAX:], read),
                *sentences,
            )

    def limits(self) -> Iterator[Gap]:
        """Yield a gap if the loss of some transfers could have gone unnoticed."""
        covered: set[int] = set()
        blurred: set[int] = set()
        for group in self._groups:
            lines = blurred if group.can_hide_a_loss() else covered
            lines.update(one.invoked_at for one in group.acknowledged)
        if hidden := len(blurred - covered):
            transfers = counted(len(blurred | covered), "acknowledged transfer")
            reason = (
                f"for {hidden:,} of {transfers}, those with an unknown outcome could hide a loss"
            )
            yield Gap(GapCode.METHOD_LIMIT, "some lost transfers", reason)


def _parse(transfer: Operation) -> _Transfer:
    match transfer.invoke.value:
        case {"from": source, "to": destination, "amount": int(amount)}:
            return _Transfer(transfer, str(source), str(destination), amount)
        case other:
            reason = f'a transfer needs "from", "to" and an integer "amount", not {show(other)}'
            raise MalformedHistory(transfer.invoked_at, reason)


def _groups(accounts: set[str], pairs: Collection[frozenset[str]]) -> Iterator[frozenset[str]]:
    """Yield both sides of each pair that is the only link between them, and the other accounts."""
    neighbours: dict[str, set[str]] = {account: set() for account in accounts}
    for pair in pairs:
        for account in pair:
            neighbours[account] |= pair - {account}
    for account, others in neighbours.items():
        if not others:
            yield frozenset({account})
        for other in others:
            side, waiting = {account}, others - {other}
            while waiting and other not in waiting:
                side.add(reached := waiting.pop())
                waiting |= neighbours[reached] - side
            yield frozenset({account} if waiting else side)
