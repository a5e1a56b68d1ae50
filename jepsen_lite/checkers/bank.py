"""The checker of a bank, in which transfers move money but never change the total.

A read may be stale, so each is checked by itself. Only the final reads must show every transfer.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from jepsen_lite.checkers.evidence import (
    as_sentences,
    conclude,
    end_of,
    finding,
    is_final,
    is_ok,
    last_at_each_node,
    mention,
    named,
    reject_result,
    result_of,
)
from jepsen_lite.checkers.transfers import Audit
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, show

_NO_FINAL_READS: Final = Gap(
    GapCode.METHOD_LIMIT,
    "lost or repeated transfers",
    "a transfer that is lost or repeated as a whole shows only with final reads and the option "
    "opening_balance",
)
_NO_OPENING_BALANCE: Final = replace(
    _NO_FINAL_READS,
    code=GapCode.PARTLY_CHECKED,
    remedy="open every account with the same balance, and set that option",
)


@dataclass(frozen=True, slots=True)
class _Read:
    """A successful read and the balances that it returned. A balance may be null."""

    operation: Operation
    balances: Mapping[str, int | None]

    @property
    def total(self) -> int:
        return sum(balance or 0 for balance in self.balances.values())


def check(
    history: History,
    *,
    total: int | None = None,
    accounts: int | None = None,
    negative_balances: bool = False,
    opening_balance: int | None = None,
) -> Check:
    """Check that the balances in every read add up to *total*, and that none is negative.

    *total* defaults to that of the first read. If the number of *accounts* is given, every read
    must return exactly the accounts from 0 to *accounts* - 1. Otherwise a read may leave out an
    empty account. With *negative_balances*, an account may be overdrawn.

    If the *opening_balance* of every account is given, the transfers must explain the final reads.
    """
    reads = [_parse(read) for read in sorted(filter(is_ok, named(history, "read")), key=end_of)]
    if not reads:
        return conclude("bank", history.operations, (), passed="", details={"reads": 0})
    transfers = named(history, "transfer")
    expected = reads[0].total if total is None else total
    findings = [
        *_wrong_totals(reads, expected, reads[0] if total is None else None),
        *_wrong_accounts(reads, transfers, accounts),
        *(() if negative_balances else _negative_balances(reads)),
    ]
    done = sum(map(is_ok, transfers))
    passed = (
        f"The total was {expected:,} in {counted(len(reads), 'read')}, "
        f"during {counted(done, 'transfer')}."
    )
    finals = last_at_each_node(read.operation for read in reads if is_final(read.operation))
    limits = [] if findings else [_NO_OPENING_BALANCE if finals else _NO_FINAL_READS]
    if finals and opening_balance is not None and not findings:
        audit = Audit(transfers, [(one, _parse(one).balances) for one in finals], opening_balance)
        findings, limits = list(audit.findings()), list(audit.limits())
        passed += " The final balances agree with the transfers."
    details = {
        "reads": len(reads),
        "changed_reads": _count_changed(reads, opening_balance if finals else None),
        "transfers": done,
        "total": expected,
        "incomplete": as_sentences(limits),
    }
    return conclude(
        "bank", history.operations, findings, passed=passed, details=details, gaps=limits
    )


def _count_changed(reads: Sequence[_Read], opening: int | None) -> int:
    first = reads[0].balances if opening is None else dict.fromkeys(reads[0].balances, opening)
    return sum(read.balances != first for read in reads)


def _parse(read: Operation) -> _Read:
    """Accept a map from accounts to balances, or a list of balances as in Jepsen's older tests."""
    value = result_of(read)
    if isinstance(value, list | tuple | None):
        value = dict(enumerate(value or ()))
    if not isinstance(value, Mapping) or not set(map(type, value.values())) <= {int, type(None)}:
        reject_result(read, "a map from accounts to integers")
    return _Read(read, {str(account): balance for account, balance in value.items()})


def _wrong_totals(reads: Sequence[_Read], total: int, source: _Read | None) -> Iterator[Finding]:
    """Compare each read with *total*, which comes from the read *source* if there is one."""
    wrong = [read for read in reads if read.total != total]
    if not wrong:
        return
    totals = [read.total for read in wrong]
    sentences = [f"The balances in {mention(wrong[0].operation)} add up to {totals[0]:,}."]
    proof = [wrong[0].operation]
    if source is not None:
        sentences.insert(0, f"The balances in {mention(source.operation)} add up to {total:,}.")
        proof.insert(0, source.operation)
    if min(totals) < max(totals):
        sentences.append(f"The wrong totals range from {min(totals):,} to {max(totals):,}.")
    message = f"{_share(wrong, reads)} returned a total other than {total:,}."
    yield finding(
        "wrong-total", message, proof, *sentences, instances=(read.operation for read in wrong)
    )


def _wrong_accounts(
    reads: Sequence[_Read], transfers: Sequence[Operation], accounts: int | None
) -> Iterator[Finding]:
    required = [str(number) for number in range(accounts or 0)]
    allowed = set(required)
    if accounts is None:
        allowed.update(reads[0].balances)
        for transfer in transfers:
            if isinstance(order := transfer.invoke.value, Mapping):
                allowed.update(str(order[side]) for side in ("from", "to") if side in order)

    missing = [
        (read, account)
        for read in reads
        for account in [a for a in (*required, *read.balances) if read.balances.get(a) is None][:1]
    ]
    for read, account in missing[:1]:
        yield finding(
            "missing-account",
            f"{_share(missing, reads)} lacked the balance of an account.",
            (read.operation,),
            f"{mention(read.operation)} returned no balance for account {show(account)}.",
        )
    extra = [(read, min(more)) for read in reads if (more := read.balances.keys() - allowed)]
    for read, account in extra[:1]:
        yield finding(
            "unexpected",
            f"{_share(extra, reads)} returned an account that does not exist.",
            (reads[0].operation, read.operation) if accounts is None else (read.operation,),
            f"{mention(read.operation)} returned a balance for account {show(account)}.",
        )


def _negative_balances(reads: Sequence[_Read]) -> Iterator[Finding]:
    negative = [read for read in reads if any((b or 0) < 0 for b in read.balances.values())]
    for read in negative[:1]:
        balance, account = min((b or 0, account) for account, b in read.balances.items())
        yield finding(
            "negative-balance",
            f"{_share(negative, reads)} returned a negative balance.",
            (read.operation,),
            f"{mention(read.operation)} returned {balance:,} for account {show(account)}.",
            instances=(other.operation for other in negative),
        )


def _share(some: Sequence[object], reads: Sequence[_Read]) -> str:
    return f"{len(some):,} of {counted(len(reads), 'read')}"
