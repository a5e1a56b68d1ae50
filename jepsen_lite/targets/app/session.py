"""Find out how to use one running application: log in, and try each resource once."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import count
from typing import Final
from urllib.parse import urljoin, urlsplit

from jsonref import JsonRefError

from jepsen_lite import Node, Refused, Untestable
from jepsen_lite.checkers.objects import State
from jepsen_lite.targets.app.http import Call, Response, basic_token, send
from jepsen_lite.targets.app.openapi import Description
from jepsen_lite.targets.app.resources import Resource, UnusableError

LOGGER: Final = logging.getLogger("jepsen_lite.app")
"""Says which resources are used, and why the others are not."""

FIRST_MARKER: Final = 7_100_000
"""Markers fit into an integer column, and are unlike an id, a date or a number of microseconds."""

_TRIAL_SECONDS, _PATIENT_TRIAL_SECONDS = 3.0, 30.0
_REASON_MAX: Final = 300


class ServerError(Exception):
    """The application has neither served nor refused a request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Choices:
    """What the user has said about the requests. *mask* hides the secrets in a text."""

    written: Resource | None
    wanted: tuple[str, ...]
    until: str | None
    login: str | None
    headers: dict[str, str]
    mask: Callable[[str], str]


@dataclass(frozen=True, slots=True)
class Created:
    """An object that the application has acknowledged with *status*. It is at *path*."""

    resource: str
    marker: int
    path: str
    status: int
    may_be_late: bool


@dataclass(eq=False)
class Session:
    """The requests to the application at *node*, which all clients of one cluster share."""

    node: Node
    choices: Choices
    resources: dict[str, Resource] = field(default_factory=dict)
    """The resources that have passed their trial, by name."""
    trials: list[Created] = field(default_factory=list)
    _is_set_up: bool = False
    _was_denied: bool = False
    _description: Description | None = None
    _credentials: dict[str, str] = field(default_factory=dict)
    _markers: Iterator[int] = field(default_factory=lambda: count(FIRST_MARKER - 1, -1))

    def set_up(self) -> None:
        """Fill `resources`, or raise `Untestable`."""
        ids: dict[str, str] = {}
        if self.choices.written is None or self.choices.login:
            self._description = Description.find(lambda path: self._send(Call("GET", path)))
        try:
            self._log_in()
            found = dict(self._candidates(ids))
        except JsonRefError as error:
            raise Untestable(f"the OpenAPI description cannot be read: {error}") from None
        reasons = {name: why for name, why in found.items() if isinstance(why, str)}
        pending = [one for one in found.values() if isinstance(one, Resource)]
        while failed := self._try_each(pending, ids, reasons):
            if failed == pending:
                break
            pending = failed  # They may refer to an object that exists by now.
        self._require_resources(reasons)
        for name, resource in self.resources.items():
            LOGGER.info("using %s, and GET %s", name, resource.fetch)
        for name, why in reasons.items():
            LOGGER.info("leaving out POST %s: %s", name, why)
        self._is_set_up = True

    def _require_resources(self, reasons: dict[str, str]) -> None:
        """Raise `Untestable` unless some resource works, and so does each that the user wants."""
        if wanted := self.choices.wanted:
            used = {name.strip("/") for name in self.resources}
            known = {name.strip("/"): why for name, why in reasons.items()}
            failures = {
                name: known.get(name.strip("/"), "the description does not have it")
                for name in wanted
                if name.strip("/") not in used
            }
        else:
            failures = {} if self.resources else reasons
        if failures or not self.resources:
            what = "a resource that you named" if wanted else "the application"
            lines = "".join(f"\n  POST {name}: {why}" for name, why in failures.items())
            raise Untestable(
                f"no object of {what} could be created and fetched{lines}\n{self._advice()}"
            )

    def _advice(self) -> str:
        if self._was_denied and self.choices.login:
            return "check --login; the Procfile's release must create that user in a new database"
        if self._was_denied:
            return "log in with --login, or send valid credentials with --header"
        if self.choices.written:
            return "compare --create, --fetch and --until with those responses"
        return "give the requests with --create and --fetch"

    def _candidates(self, ids: dict[str, str]) -> Iterator[tuple[str, Resource | str]]:
        choices = self.choices
        if choices.written is not None:
            yield choices.written.name, choices.written
            return
        if self._description is None:
            raise Untestable(
                "the application serves no OpenAPI description at /openapi.json, /api/schema/ or "
                "another usual place; give the requests with --create and --fetch"
            )
        wanted = {name.strip("/") for name in choices.wanted}
        for name, found in self._description.resources(choices.until, ids):
            is_wanted = not wanted or name.strip("/") in wanted
            yield name, found if is_wanted else "--resource does not name it"

    def _try_each(
        self, resources: list[Resource], ids: dict[str, str], reasons: dict[str, str]
    ) -> list[Resource]:
        """Try *resources*, and return those that the application has refused to create."""
        refused = []
        for resource in resources:
            try:
                created = self._try(resource)
            except (Refused, ServerError, UnusableError) as error:
                reasons[resource.name] = str(error)
                if not isinstance(error, UnusableError):
                    refused.append(resource)
            else:
                reasons.pop(resource.name, None)
                self.resources[resource.name] = resource
                self.trials.append(created)
                ids[resource.name] = created.path.rstrip("/").rpartition("/")[2]
        return refused

    def _try(self, resource: Resource) -> Created:
        marker = next(self._markers)
        if str(marker) not in repr(resource.create(marker)):
            raise UnusableError("it has no field that can hold a marker")
        created = self.create(resource, marker)
        patience = _PATIENT_TRIAL_SECONDS if created.may_be_late else _TRIAL_SECONDS
        deadline = time.monotonic() + patience
        while (state := self.fetch(resource, created)) is not State.PRESENT:
            if time.monotonic() > deadline:
                what = {
                    State.MISSING: "does not find the new object",
                    State.OTHER: "does not show the new object's marker",
                    State.UNFINISHED: f"does not say {resource.until!r}",
                }[state]
                last = self.choices.mask(str(self._get(created.path)))
                why = f"after {patience:g} s, GET {created.path} {what}: {last}"
                raise UnusableError(why[:_REASON_MAX])
            time.sleep(0.1)
        return created

    def create(self, resource: Resource, marker: int) -> Created:
        """Create an object. Raise `Refused` if the application has declined to."""
        response = self._send_logged_in(resource.create(marker))
        if not 200 <= response.status < 300:
            raise self._error("it", response)
        may_be_late = response.status == 202 or resource.until is not None
        path = resource.path_of(marker, response)
        return Created(resource.name, marker, path, response.status, may_be_late)

    def fetch(self, resource: Resource, created: Created) -> State:
        """Return the state of an object. Raise `Refused` if the application does not say."""
        response = self._get(created.path)
        if response.status == 303:  # A finished job leads to its result, but so may a login page.
            result = self._get(urlsplit(urljoin(created.path, response.location)).path)
            if result.status == 200 and resource.state_of(created.marker, result) is State.PRESENT:
                return State.PRESENT
        if response.status in {404, 410}:
            return State.MISSING
        if response.status == 202:
            return State.UNFINISHED
        if response.status != 200:
            raise self._error(f"GET {resource.fetch}", response)
        return resource.state_of(created.marker, response)

    def _get(self, path: str) -> Response:
        return self._send_logged_in(Call("GET", path))

    def _send_logged_in(self, call: Call) -> Response:
        response = self._send(call)
        if response.status in {401, 403} and self.choices.login and self._is_set_up:
            self._log_in()  # The token may have expired, or a restart may have ended it.
            response = self._send(call)
        return response

    def _log_in(self) -> None:
        if self.choices.login is None:
            return
        user, _, password = self.choices.login.partition(":")
        for call in self._description.logins(user, password) if self._description else ():
            response = send(self.node, call, self.choices.headers)
            token = response.field("access_token", "access", "token", "auth_token", "key")
            if response.status < 300 and token and self._description:
                self._credentials = {"Authorization": f"{self._description.token_prefix} {token}"}
                return
            if not self._is_set_up:
                LOGGER.info("logging in at %s got %d, and no token", call.path, response.status)
        basic = f"Basic {basic_token(self.choices.login)}"
        self._credentials = self._credentials or {"Authorization": basic}

    def _send(self, call: Call) -> Response:
        return send(self.node, call, self._credentials | self.choices.headers)

    def _error(self, request: str, response: Response) -> Exception:
        """Return the error for *response*. Those of the load leave out the body, which varies."""
        shown = response.status if self._is_set_up else self.choices.mask(str(response))
        self._was_denied |= response.status in {401, 403}
        kind = Refused if 400 <= response.status < 500 else ServerError
        return kind(f"{request} got {shown}"[:_REASON_MAX])
