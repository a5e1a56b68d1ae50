"""The requests to one running application, which the experiments and all clients share."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from http.client import HTTPException
from typing import Final
from urllib.parse import urljoin, urlsplit
from uuid import UUID

from jepsen_lite import Refused
from jepsen_lite.checkers.objects import State
from jepsen_lite.targets.app.changes import Change, marker_of_update
from jepsen_lite.targets.app.fields import count, places_of
from jepsen_lite.targets.app.http import Call, Response, send
from jepsen_lite.targets.app.login import Login
from jepsen_lite.targets.app.resources import Created, Resource

FIRST_MARKER: Final = 7_100_000
"""Markers fit into an integer column, and are unlike an id, a date or a number of microseconds."""

_ANSWERS_TO_GET: Final = (200, 202, 204, 404, 410)


class ServerError(Exception):
    """The application has neither served nor refused a request."""


FAILURES: Final = (Refused, ServerError, OSError, HTTPException)
"""What a request may raise."""


class Session:
    """Sends requests with *login*. An error quotes no body, since that varies and has secrets."""

    def __init__(self, login: Login) -> None:
        self.login = login

    def send(self, call: Call) -> Response:
        """Return the response to *call*, whatever its status."""
        login = self.login
        response = send(login.node, call, login.headers)
        if response.status in {401, 403} and login.calls:
            login.renew()  # The token may have expired, or a restart may have ended it.
            response = send(login.node, call, login.headers)
        return response

    def create(self, resource: Resource, marker: int) -> Created:
        """Create an object. Raise `Refused` if the application has declined to."""
        return acknowledged(resource, marker, self.send(creating(resource, marker)))

    def create_twice(self, resource: Resource, marker: int, delay: float) -> Created:
        """Send the request for one object twice, *delay* seconds apart."""
        responses = self._together([creating(resource, marker)] * 2, delay)
        ids = [
            one
            for one in responses
            if one and one.is_ok and resource.id_source in resource.paths(marker, one)
        ]
        if not ids:
            raise _error_of_all(responses)
        first, last = (acknowledged(resource, marker, one) for one in (ids[0], ids[-1]))
        return replace(first, twin=None if first.path == last.path else last.path)

    def get(self, created: Created) -> Response:
        """Fetch an object, and return the response whatever its status."""
        response = self.send(Call("GET", created.path))
        if response.status == 303:  # A finished job leads to its result, but so may a login page.
            result = self.send(Call("GET", urlsplit(urljoin(created.path, response.location)).path))
            if created.resource.shows(created.marker, result):
                return result
        return response

    def fetch(self, created: Created) -> State:
        """Return the state of an object. Raise `Refused` if the application does not say."""
        state = created.resource.state_of(created.marker, self._answer(created))
        if created.twin is None:
            return state
        other = self.fetch(replace(created, path=created.twin, twin=None))
        if other is State.PRESENT:
            return State.TWICE if state is State.PRESENT else other
        return state

    def edit(self, created: Created, changes: Sequence[Change], delay: float) -> list[int | None]:
        """Send one or two *changes*, *delay* seconds apart. Return the status of each, if any."""
        calls = self.calls(created, changes)
        responses = self._together(calls, delay)
        writes = [one for one, call in zip(responses, calls, strict=True) if call.method != "GET"]
        if not any(one and one.is_ok for one in writes):
            raise _error_of_all(writes)
        return [one.status if one else None for one in responses]

    def calls(self, created: Created, changes: Sequence[Change]) -> list[Call]:
        """Return the requests for *changes*. They all start from one state of the object."""
        needs_read = any(change.reads_first for change in changes)
        path, known = created.path, self._answer(created) if needs_read else created.response
        return [one.call(path, created.marker, turn, known) for turn, one in enumerate(changes)]

    def shown(self, created: Created, changes: Sequence[Change]) -> list[int]:
        """Return those of the markers of an object and of its *changes* that the object shows."""
        fetched, marker = self._answer(created), created.marker
        shown = [marker] * created.resource.shows(marker, fetched)
        for turn, change in enumerate(changes):
            written = marker_of_update(marker, turn)
            is_in_place = change.shown_at.issubset(places_of(written, fetched.data))
            if fetched.status == 200 and count(written, fetched.text) and is_in_place:
                shown.append(written)
        return shown

    def _answer(self, created: Created) -> Response:
        if (response := self.get(created)).status not in _ANSWERS_TO_GET:
            raise _error(f"GET {created.resource.fetch.partition('?')[0]}", response)
        return response

    def _together(self, calls: Sequence[Call], delay: float) -> list[Response | None]:
        def attempt(turn: int) -> Response | None:
            time.sleep(turn * delay)
            try:
                return self.send(calls[turn])
            except FAILURES:
                return None

        with ThreadPoolExecutor(len(calls)) as threads:
            return list(threads.map(attempt, range(len(calls))))


def creating(resource: Resource, marker: int) -> Call:
    """Return the request for the object with *marker*, with any idempotency key that it takes."""
    key = (resource.key_header, str(UUID(int=marker, version=4)))
    return resource.create(marker)._replace(headers=(key,) if resource.key_header else ())


def acknowledged(resource: Resource, marker: int, response: Response) -> Created:
    """Return the object that *response* has created, or raise why it has created none."""
    if not response.is_ok:
        raise _error("it", response)
    if (path := resource.paths(marker, response).get(resource.id_source)) is None:
        raise ServerError(f"it got {response.status}, but no id")
    return Created(resource, marker, path, response)


def _error(request: str, response: Response) -> Exception:
    kind: Callable[[str], Exception] = Refused if 400 <= response.status < 500 else ServerError
    return kind(f"{request} got {response.status}")


def _error_of_all(responses: Sequence[Response | None]) -> Exception:
    if None in responses:
        return ServerError("it got no response")
    return _error("it", max(filter(None, responses), key=lambda one: one.status))
