"""One operation of a client: how it finds the leader, and when it sends a request again.

The node that answered last is asked first.  One that does not lead redirects to the leader, which
is followed; after any other refusal the next endpoint is asked.

A read may always be repeated, and so may a change of members: done twice, it is done.  A write may
while every request so far was definitely without effect; after one that was not, only under a
session, with the same number, for then it runs once however often it arrives.

Nothing here sends or waits.  An operation is a generator: it yields what is to be done next, `Send`
or `Wait`, is sent the response, and returns its result.  Whoever drives it may be a task or a
thread; what is decided is the same.
"""

from __future__ import annotations

import dataclasses
import math
import time
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias, TypeVar

import msgspec

from huffleraft.client.messages import Request, Response, foreign_answer
from huffleraft.client.outcomes import Attempt, OperationFailed
from huffleraft.client.state import REQUEST_SECONDS_MAX, ClientState, Session

T = TypeVar("T")

_SESSIONS: Final = "/v1/sessions"

_ANSWER_SECONDS: Final = 0.25
"""In which a node answers, or refuses, unless something is wrong."""


class Send(msgspec.Struct, frozen=True):
    """Send *request* to *endpoint*, and hear the answer out for at most *seconds*."""

    endpoint: str
    request: Request
    seconds: float
    may_share: bool = False
    """Whether it may share a connection: it is a first attempt, and would be repeated."""


@dataclass(frozen=True, slots=True)
class Wait:
    """Do nothing for *seconds*."""

    seconds: float


Steps: TypeAlias = Generator[Send | Wait, Response | None, T]
"""An operation under way: after a `Send` it is sent the response, after a `Wait` None."""


class _SessionDocument(msgspec.Struct, frozen=True):
    session: int


_SESSION: Final = msgspec.json.Decoder(_SessionDocument)


class Operation:
    """One operation under way: its deadline, and the requests made so far."""

    def __init__(self, name: str, state: ClientState, most: float = math.inf) -> None:
        """*most* is how many seconds it may take, if the client's patience is longer."""
        self._name = name
        self._state = state
        self._patience = state.patience
        self._deadline = time.monotonic() + min(self._patience.total, most)
        self._attempts: list[Attempt] = []
        self._in_doubt = False
        self._harmless = False  # whether what was asked last changes nothing

    @property
    def attempts(self) -> tuple[Attempt, ...]:
        """The requests made so far."""
        return tuple(self._attempts)

    def read(
        self, request: Request, accept: Sequence[str] = (), *, stale: bool = False
    ) -> Steps[Response]:
        """Have *request* answered, well or with a code in *accept*.

        A *stale* read asks the endpoints in turn, since any node may answer it.
        """
        if not stale:
            return (yield from self._answered(request, accept, repeatable=True, harmless=True))
        begin = self._state.rotate()
        return (
            yield from self._answered(request, accept, repeatable=True, harmless=True, begin=begin)
        )

    def write(self, request: Request, accept: Sequence[str] = ()) -> Steps[Response]:
        """Have the write *request* answered: under a session, unless this client has none."""
        while self._state.has_sessions:
            session = self._state.borrow_session() or (yield from self._registered())
            if session is None:
                break
            session.sequence += 1
            stamp = {
                "Huffleraft-Session": str(session.id),
                "Huffleraft-Sequence": str(session.sequence),
            }
            stamped = msgspec.structs.replace(request, headers=stamp)
            ended = False
            try:
                response = yield from self._answered(
                    stamped, (*accept, "session-unknown"), repeatable=True
                )
                ended = response.attempt.code == "session-unknown"
            finally:
                if not ended:
                    # Also after a failure: the next number fences off whatever is still on its
                    # way under this one.
                    self._state.return_session(session)
            if not ended:
                return response
            self._lose_session(response.attempt)
        return (yield from self._answered(request, accept, repeatable=False))

    def change_members(self, request: Request, *, repeatable: bool = True) -> Steps[Response]:
        """Have *request* answered, which done twice is done: so it needs no session.

        Where it is not *repeatable* it is not asked again once it is in doubt.
        """
        return (yield from self._answered(request, repeatable=repeatable))

    def registered(self) -> Steps[Session]:
        """A new session."""
        session = yield from self._registered()
        if session is None:
            raise self._failed()
        return session

    def _registered(self) -> Steps[Session | None]:
        """A new session; None if nodes give this client none.

        One that nobody uses is no effect, so this leaves nothing in doubt.
        """
        response = yield from self._answered(
            Request("POST", _SESSIONS), ("forbidden",), repeatable=True, harmless=True
        )
        if response.attempt.code is not None:
            self._state.has_sessions = False
            return None
        return Session(self.document(response, _SESSION).session)

    def document(self, response: Response, decoder: msgspec.json.Decoder[T]) -> T:
        """The JSON of *response*; as `decoded`."""
        return self.decoded(response, lambda heard: decoder.decode(heard.body))

    def decoded(self, response: Response, read: Callable[[Response], T]) -> T:
        """What *read* makes of *response*, the last one.

        An answer that is none after all, though it bears a node's name, leaves all in doubt,
        unless what was asked was harmless.
        """
        try:
            return read(response)
        except (KeyError, ValueError, TypeError, RecursionError, msgspec.MsgspecError) as error:
            detail = f"no node gives this answer: {error}"
            self._attempts[-1] = foreign_answer(response.attempt.endpoint, detail).attempt
            self._in_doubt = self._in_doubt or not self._harmless
            raise self._failed() from error

    def _lose_session(self, attempt: Attempt) -> None:
        """Go on with another session, if this number cannot have run under the lost one."""
        if self._in_doubt:
            raise self._failed()
        # The number had never been sent before, and was refused now.
        self._attempts[-1] = dataclasses.replace(attempt, definite=True)

    # One answer.

    def _answered(
        self,
        request: Request,
        accept: Sequence[str] = (),
        *,
        repeatable: bool,
        harmless: bool = False,
        begin: str | None = None,
    ) -> Steps[Response]:
        """Send *request* until it is answered.

        - *repeatable*: also after a request in doubt.
        - *harmless*: it changes nothing that anybody sees, so nothing of it is ever in doubt.
        - *begin* is the first to be asked, and is then not remembered for having answered.
        """
        state, self._harmless = self._state, harmless
        endpoint, hops = begin or state.endpoint, 0
        may_share = repeatable and self._patience.retries
        while True:
            response = yield from self._asked(endpoint, request, may_share=may_share)
            attempt = response.attempt
            if attempt.code is None or attempt.code in accept:
                if self._patience.retries and begin is None:
                    state.prefer(endpoint)
                return response
            if response.leader is not None and hops < self._patience.hops:
                endpoint, hops = response.leader, hops + 1
                continue
            self._in_doubt = self._in_doubt or not (harmless or attempt.definite)
            safe = repeatable or not self._in_doubt
            if not (self._patience.retries and safe and attempt.may_pass):
                raise self._failed()
            yield Wait(self._pause(response))
            endpoint = state.next_endpoint() if begin is None else state.rotate()
            hops, may_share = 0, False

    def _asked(self, endpoint: str, request: Request, *, may_share: bool) -> Steps[Response]:
        left = self._left()
        if left <= 0:
            raise self._failed()
        if shown := self._state.authorization.headers(endpoint):
            request = msgspec.structs.replace(request, headers={**request.headers, **shown})
        response = yield Send(endpoint, self._within(request, left), left, may_share)
        assert response is not None, "every request has a response, if only that none came"
        self._attempts.append(response.attempt)
        return response

    def _within(self, request: Request, left: float) -> Request:
        """*request*, and with it how long the node may take of the seconds that are *left*."""
        if not request.timed:
            return request
        allowed = min(self._patience.server or 0.9 * left, REQUEST_SECONDS_MAX)
        timeout = f"timeout={max(allowed, 0.001):.3f}"
        query = f"{request.query}&{timeout}" if request.query else timeout
        return msgspec.structs.replace(request, query=query)

    def _pause(self, response: Response) -> float:
        """How long to wait before the next request.

        That is all the time that is left, where the next one could hardly be answered in the rest:
        it would only leave in doubt what is known to have had no effect.
        """
        advised = response.retry_after if self._patience.obey_retry_after else None
        dice = self._state.dice
        pause = dice(*self._patience.pause) if advised is None else advised * dice(0.5, 1.5)
        is_certain = not (self._in_doubt or self._harmless)
        needed = min(self._patience.total / 10, _ANSWER_SECONDS) if is_certain else 0.0
        left = self._left()
        return max(0.0, pause if pause + needed < left else left)

    def _left(self) -> float:
        return self._deadline - time.monotonic()

    def _failed(self) -> OperationFailed:
        return OperationFailed(self._name, self.attempts, not self._in_doubt)
