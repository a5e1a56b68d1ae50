"""Repeats the calls of a comparison on the core of this process, which a test may have changed."""

from huffleraft.compare.calls import Call, call_core
from huffleraft.compare.protocol import Start, first_difference
from huffleraft.core import Effect, Server
from huffleraft.scripts.json_forms import form_of


def any_differs(calls: list[Call]) -> bool:
    """Repeat the requests of *calls* on servers of their own, as a port does."""
    servers, answer = dict[str, Server](), form_of(tuple[Effect, ...])
    for call in calls:
        name, request = call.request.server, call.request
        if isinstance(request, Start):  # A port builds these values itself.
            request = form_of(Start).decode(form_of(Start).encode(request))
        servers[name], effects = call_core(servers.get(name, call.server), request)
        if first_difference(call.effects, answer.encode(effects)):
            return True
    return False
