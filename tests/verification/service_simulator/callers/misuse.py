"""Calls that must be refused with a definite error, also when they are forwarded."""

from huffleraft import HuffleraftError
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore import Put
from tests.verification.service_simulator.replicated import Counters

_BAD = "bad-request"
_STRANGER = SessionStamp(1 << 40, 1)
"""A stamp of a session that was never registered."""


async def misuse(world, caller):
    api, is_node = caller.api, caller.process.site == "node"
    if world.environment.has_class:
        mistakes = [(_BAD, lambda: api.call("missing"))]
        if is_node:
            mistakes.append((_BAD, lambda: api.read(Counters.add, "misuse")))
            mistakes.append((_BAD, lambda: api.local_api.patient.get("misuse")))
            mistakes.append(("session-unknown", lambda: api.call_once(_STRANGER, "add", "misuse")))
    else:
        mistakes = [
            ("invalid-key", lambda: api.set("", b"")),
            (_BAD, lambda: api.transact(Put("misuse", b"", lease=7, ttl=1))),
            ("transaction-refused", lambda: api.transact(Put("misuse", b"", lease=7))),
        ]
        if is_node:
            mistakes.append(("session-unknown", lambda: api.set("misuse", b"", session=_STRANGER)))
        else:
            mistakes.append((_BAD, lambda: api.call("add", "misuse")))
        if not world.environment.lease_reads:
            mistakes.append(("lease-disabled", lambda: api.get("misuse", consistency="lease")))
    code, call = caller.rng.choice(mistakes)
    try:
        result = await call()
    except HuffleraftError as error:
        if error.code != code:
            raise
    else:
        raise AssertionError(f"{result} instead of {code}")
    assert world.log.current("misuse").value is None, f"despite {code}, the key was written"
    await world.sleep(0.3)
