"""One call of the core, and a port's difference from it."""

from dataclasses import dataclass

from huffleraft.compare.protocol import Request, Step
from huffleraft.core import Effect, Server, recover, step
from huffleraft.core.decisions import Decisions
from huffleraft.core.rules import apply_rules
from huffleraft.core.state import Transition
from huffleraft.scripts.json_forms import Json


@dataclass(frozen=True, slots=True)
class Call:
    """A call of the core. *server* is its state before a step, or after a start."""

    server: Server
    request: Request
    effects: tuple[Effect, ...]


@dataclass
class Difference(Exception):  # noqa: N818
    """The port has given other *effects* than the core in *call*, or has crashed."""

    call: Call
    effects: list[Json] | None
    sentence: str


def call_core(server: Server, request: Request) -> Transition:
    """Return what the core does for *request*."""
    if isinstance(request, Step):
        return step(server, request.event)
    disk = request.vote, request.snapshot, request.base, request.entries
    return recover(request.server, request.boot, request.limits, *disk, request.last_applied)


def needs_policies(call: Call) -> bool:
    """Whether the rules alone, with the default decisions, would have other effects."""
    if not isinstance(call.request, Step):
        return False
    return apply_rules(call.server, call.request.event, Decisions())[1] != call.effects
