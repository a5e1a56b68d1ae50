"""The list-append workload, whose transactions read lists and append unique integers to them."""

from collections.abc import Collection, Iterable
from random import Random
from typing import Any, Final, cast

from jepsen_lite.history import EventType
from jepsen_lite.workload.catalogue.base import Call, Repeat, Workload, is_integer, ok, wrong_result
from jepsen_lite.workload.catalogue.rotation import Rotation
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

ACTIVE_KEYS: Final = 5
"""The number of keys in use at any time. There are few, so that transactions often conflict."""
APPENDS_PER_KEY: Final = 32
"""The number of acknowledged appends after which a key is replaced. This keeps the reads short."""
STEPS_MAX: Final = 4
KEYS_PER_FINAL_READ: Final = 16


class ListAppend(Workload):
    """Runs random transactions of reads and appends. At the end, it reads every key."""

    name = "list-append"
    model = "list-append"
    methods = ("transact",)
    final_only_reads = True
    _active_keys = ACTIVE_KEYS
    _appends_per_key = APPENDS_PER_KEY
    _steps_max = STEPS_MAX

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._rotation = Rotation(self._active_keys, self._appends_per_key)

    def request(self, rolls: Random) -> Request:
        """Return a transaction. Each step is a read or an append, with equal probability."""
        steps: list[list[object]] = []
        for _ in range(rolls.randint(1, self._steps_max)):
            slot = rolls.randrange(self._active_keys)
            is_read = rolls.choice((True, False))
            steps.append(self._read_step(slot) if is_read else self._append_step(slot))
        return Request("txn", None, steps)

    def _read_step(self, slot: int) -> list[object]:
        return ["r", self._rotation.active[slot], None]

    def _append_step(self, slot: int) -> list[object]:
        return ["append", *self._rotation.write(slot)]

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator whose transactions use up keys only if they are acknowledged."""
        return Repeat(lambda: self.request(rolls), self._refund)

    def _refund(self, request: Request, outcome: Outcome) -> None:
        if outcome.type is not EventType.OK:
            for key in _written_keys(request):
                self._rotation.refund(key)

    def read_back(self, request: Request) -> Request | None:
        """Return a transaction that reads the keys which *request* writes."""
        steps = [["r", key, None] for key in dict.fromkeys(_written_keys(request))]
        return Request("txn", None, steps) if steps else None

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `transact`, and check that it returns the same steps with the reads filled in."""
        steps = cast("list[list[Any]]", request.value)
        result = await call("transact", [tuple(step) for step in steps])
        if not (
            isinstance(result, list | tuple)
            and len(result) == len(steps)
            and all(map(completes, steps, result))
        ):
            expected = "the steps that it was given, with a list of integers in each read"
            raise wrong_result("transact", result, expected)
        # The lists are copied, because the client may go on appending to the ones it returned.
        return ok([[f, key, list(value or ()) if f == "r" else value] for f, key, value in result])

    def probe(self) -> Request:
        """Return a transaction that reads one key."""
        return Request("txn", None, [["r", 0, None]])

    def final(self) -> Iterable[Request]:
        """Return transactions that read every key. They reveal the order of the last appends."""
        keys = self._rotation.used
        return [
            Request("txn", None, [["r", key, None] for key in keys[at : at + KEYS_PER_FINAL_READ]])
            for at in keys[::KEYS_PER_FINAL_READ]
        ]


def _written_keys(request: Request) -> list[int]:
    return [step[1] for step in request.value if step[0] != "r"]


def completes(step: list[Any], returned: object) -> bool:
    """Return whether *returned* is a valid result of *step*. None stands for an empty list."""
    if not isinstance(returned, list | tuple) or len(returned) != len(step):
        return False
    if list(returned) == step:
        return True
    f, key, elements = returned
    return (
        step == ["r", key, None]
        and f == "r"
        and isinstance(elements, list | tuple)
        and all(map(is_integer, elements))
    )
