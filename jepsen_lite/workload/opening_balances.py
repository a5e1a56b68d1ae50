"""Read a bank's balances back after the setup, in case its accounts existed already.

`open_accounts` may leave an existing account alone, and a ledger may be seeded with the 10 per
account that release 0.4.0 documented. Only such balances are adopted. Any others could be the
result of a lost or damaged write, which must not become the baseline of the check.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from jepsen_lite.errors import TargetError
from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue.bank import ACCOUNTS, OPENING_BALANCE, SMALL_BALANCE, Bank
from jepsen_lite.workload.clients import Request
from jepsen_lite.workload.on_target import RETRY_SECONDS, TargetWorkload


async def adopt_opening_balances(
    load: TargetWorkload, nodes: Collection[str], within: float
) -> Mapping[str, object]:
    """Fit a bank workload to the balances at *nodes*, and return the options that have changed.

    Call this once the replicas have settled. It waits up to *within* seconds for a node to respond.
    Raise `TargetError` if every account has a balance that the workload cannot have asked for.
    """
    bank = load.workload
    if not isinstance(bank, Bank) or bank.options.get("opening_balance") != OPENING_BALANCE:
        return {}
    now = asyncio.get_running_loop().time
    deadline = now() + within
    while True:
        results = await asyncio.gather(*(_read(load, node) for node in nodes))
        if (reads := [result for result in results if result is not None]) or now() >= deadline:
            break
        await asyncio.sleep(RETRY_SECONDS)
    changed = _options_for(reads)
    vars(bank)["options"] = {**bank.options, **changed}
    return changed


async def _read(load: TargetWorkload, node: str) -> list[int] | None:
    """Return the balances in order, [] if an account is missing, or None if the read fails."""
    client = load.client(node)
    try:
        outcome = await client.perform(Request("read", None))
    finally:
        await client.close()
    if outcome.type is not EventType.OK:
        return None
    found: Any = outcome.value if isinstance(outcome.value, Mapping) else {}
    balances = [found.get(str(account), found.get(account)) for account in range(ACCOUNTS)]
    return [] if None in balances else balances


def _options_for(reads: Sequence[list[int]]) -> Mapping[str, object]:
    """Return the options for a ledger that was seeded, or none if the checker should decide."""
    distinct = {tuple(balances) for balances in reads if balances}
    if len(distinct) != 1:  # A replica that lags may still show what the setup has replaced.
        return {}
    (balances,) = distinct
    amounts = set(balances)
    is_partly_seeded = amounts == {SMALL_BALANCE, OPENING_BALANCE}
    if is_partly_seeded or sum(balances) == ACCOUNTS * SMALL_BALANCE:
        opening = SMALL_BALANCE if len(amounts) == 1 else None
        return {"total": sum(balances), "opening_balance": opening}
    if OPENING_BALANCE in amounts or min(amounts) <= 0:
        return {}
    raise TargetError(
        f"open_accounts() was asked for {OPENING_BALANCE:,} in each account, but balances() then "
        f"returned {list(balances)}; store the given balances, or subclass Bank and set the "
        "options total and opening_balance"
    )
