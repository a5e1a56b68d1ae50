"""One operation of a client: how it finds the leader, and when it sends a request again.

The node that answered last is asked first.  One that does not lead redirects to the leader, which
is followed; after any other refusal the next endpoint is asked.

A frozen node refuses nothing.  So a request that can be repeated at another node gets only a part
of the operation's time.  A node that stays silent that long is avoided for a while, and a node that
redirects to it is asked to forward the request instead.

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
from typing import Final, Literal, TypeAlias, TypeVar

import msgspec

from huffleraft.client.messages import CONNECT_SECONDS, Request, Response, foreign_answer
from huffleraft.client.outcomes import Attempt, OperationFailed
from huffleraft.client.state import REQUEST_SECONDS_MAX, ClientState, Session

T = TypeVar("T")

_SESSIONS: Final = "/v1/sessions"
_FORWARD: Final = "leader=forward"

_ANSWER_SECONDS: Final = 0.25
"""In which a node answers, or refuses, unless something is wrong."""

_FIRST_REQUEST_SECONDS_MAX: Final = 2.0
"""The longest wait for the first node before another one is tried."""

_SAME_ENDPOINT_SECONDS: Final = 1.0
"""The shortest wait before an urgent request is repeated at the only endpoint."""

Pace: TypeAlias = Literal["slow", "normal", "urgent"]
"""When to stop waiting for a node and repeat the request.

A `slow` request may take all of the operation's time.  A `normal` one is repeated if there is
another endpoint.  An `urgent` one is repeated even if there is not, since a load balancer may pass
it to another node.
"""


class Send(msgspec.Struct, frozen=True):
    """Send *request* to *endpoint*, and hear the answer out for at most *seconds*."""

    endpoint: str
    request: Request
    seconds: float
    may_share: bool = False
    """Whether it may share a connection: it is a first attempt, and would be repeated."""
    is_long_poll: bool = False
    """Whether the node may hold it.  It then does not count against the limit on connections."""
    is_urgent: bool = False
    """Whether a lock depends on it.  It then waits for a connection only behind others like it."""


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
        self.restart(most)
        self._attempts: list[Attempt] = []
        self._in_doubt = False
        self._harmless = False  # whether what was asked last changes nothing

    def restart(self, most: float) -> None:
        """Start the clock, for `Patience.total` or *most* seconds, whichever is less."""
        self._began = time.monotonic()
        self._seconds = min(self._patience.total, most)
        self._deadline = self._began + self._seconds

    @property
    def attempts(self) -> tuple[Attempt, ...]:
        """The requests made so far."""
        return tuple(self._attempts)

    def read(
        self,
        request: Request,
        accept: Sequence[str] = (),
        *,
        stale: bool = False,
        pace: Pace = "normal",
    ) -> Steps[Response]:
        """Have *request* answered, well or with a code in *accept*.

        A *stale* read asks the endpoints in turn, since any node may answer it.
        """
        begin = self._state.rotate() if stale else None
        return (
            yield from self._answered(
                request, accept, repeatable=True, harmless=True, begin=begin, pace=pace
            )
        )

    def long_poll(self, request: Request, accept: Sequence[str], seconds: float) -> Steps[Response]:
        """Send the read *request* once, to a node that may hold it for *seconds*.

        Returns a failed response too, if another node may do better.
        """
        self._harmless = True
        endpoint = self._state.endpoint
        request = request.with_timeout(seconds)
        seconds += self._first_request_seconds()
        response = yield from self._asked(endpoint, request, seconds, is_long_poll=True)
        attempt = response.attempt
        if attempt.code is not None and attempt.code not in accept:
            if not (self._patience.retries and attempt.may_pass):
                raise self._failed()
            self._state.next_endpoint(endpoint)
        return response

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
        return (yield from self._answered(request, repeatable=repeatable, pace="slow"))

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
        pace: Pace = "normal",
    ) -> Steps[Response]:
        """Send *request* until it is answered.

        - *repeatable*: also after a request in doubt.
        - *harmless*: it changes nothing that anybody sees, so nothing of it is ever in doubt.
        - *begin* is the first to be asked, and is then not remembered for having answered.
        """
        state, self._harmless = self._state, harmless
        endpoint = origin = begin or state.endpoint
        asked, hops = request, 0
        may_share = repeatable and self._patience.retries
        pace = pace if may_share else "slow"
        while True:
            seconds = min(self._left(), self._request_seconds(endpoint, pace))
            if seconds <= 0:
                raise self._failed()
            response = yield from self._asked(endpoint, asked, seconds, may_share=may_share)
            attempt = response.attempt
            if attempt.code is None or attempt.code in accept:
                if self._patience.retries and begin is None:
                    state.prefer(endpoint)
                return response
            if response.leader is not None and hops < self._patience.hops:
                if state.is_silent(response.leader):
                    asked = request.with_option(_FORWARD)
                else:
                    endpoint = response.leader
                hops += 1
                continue
            self._in_doubt = self._in_doubt or not (harmless or attempt.definite)
            if not (self._patience.retries and attempt.may_pass):
                raise self._failed()
            endpoint = origin = state.next_endpoint(origin)  # for the next operation, too
            if self._in_doubt and not repeatable:
                raise self._failed()
            yield Wait(self._pause(response))
            asked, hops, may_share = request, 0, False

    def _asked(
        self,
        endpoint: str,
        request: Request,
        seconds: float,
        *,
        may_share: bool = False,
        is_long_poll: bool = False,
    ) -> Steps[Response]:
        """Send *request* once, and wait *seconds* for the response."""
        if shown := self._state.authorization.headers(endpoint):
            request = msgspec.structs.replace(request, headers={**request.headers, **shown})
        if request.timed:
            allowed = min(self._patience.server or 0.9 * seconds, REQUEST_SECONDS_MAX)
            request = request.with_timeout(allowed)
        sent = time.monotonic()
        try:
            response = yield Send(endpoint, request, seconds, may_share, is_long_poll)
        except GeneratorExit:
            if self._patience.retries and not is_long_poll:
                self._state.note_cancelled(endpoint, sent, self._first_request_seconds())
            raise
        assert response is not None, "every request has a response, if only that none came"
        self._attempts.append(response.attempt)
        if response.attempt.status is not None:
            self._state.note_answer(endpoint)
        if self._patience.retries and _took_too_long(response.attempt, request, seconds, sent):
            self._state.mark_silent(endpoint)
        return response

    def _first_request_seconds(self) -> float:
        return min(max(self._seconds / 4, _ANSWER_SECONDS), _FIRST_REQUEST_SECONDS_MAX)

    def _request_seconds(self, endpoint: str, pace: Pace) -> float:
        """Return how long to wait for *endpoint* before repeating a request.

        The wait grows with the time spent, so a cluster that is merely slow still gets to answer.
        """
        is_only = not self._state.has_other_than(endpoint)
        if pace == "slow" or (pace == "normal" and is_only):
            return math.inf
        return max(
            _SAME_ENDPOINT_SECONDS if is_only else 0.0,
            self._first_request_seconds(),
            time.monotonic() - self._began,
            (self._patience.server or 0.0) / 0.9,
        )

    def _pause(self, response: Response) -> float:
        """How long to wait before the next request.

        That is all the time that is left, where the next one could hardly be answered in the rest:
        it would only leave in doubt what is known to have had no effect, or hide why it failed.
        """
        advised = response.retry_after if self._patience.obey_retry_after else None
        dice = self._state.dice
        pause = dice(*self._patience.pause) if advised is None else advised * dice(0.5, 1.5)
        is_certain = not (self._in_doubt or self._harmless)
        needed = min(self._seconds / 10, _ANSWER_SECONDS) * (1.0 if is_certain else 0.2)
        left = self._left()
        return max(0.0, pause if pause + needed < left else left)

    def _left(self) -> float:
        return self._deadline - time.monotonic()

    def _failed(self) -> OperationFailed:
        return OperationFailed(self._name, self.attempts, not self._in_doubt)


def _took_too_long(attempt: Attempt, request: Request, seconds: float, sent: float) -> bool:
    """Whether the node is to blame for using up the *seconds* of a request *sent* at that time."""
    if not attempt.may_pass or (attempt.status is not None and _FORWARD in request.query):
        return False
    if attempt.code == "unreachable":
        seconds = min(seconds, CONNECT_SECONDS)
    # The node itself gives up at nine tenths.  A very short wait proves nothing.
    return time.monotonic() - sent >= 0.8 * max(seconds, _ANSWER_SECONDS)
