"""Before the faults, log in and try each resource. What cannot be tested becomes a gap."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from http.client import HTTPException
from itertools import count
from typing import Final

from jepsen_lite import Node, Untestable
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.targets.app.changes import METHODS, Template
from jepsen_lite.targets.app.experiments import (
    Experiments,
    RefusedError,
    UnseenError,
    UnusableError,
    WrongUntilError,
)
from jepsen_lite.targets.app.http import Call
from jepsen_lite.targets.app.login import Login
from jepsen_lite.targets.app.openapi import Description
from jepsen_lite.targets.app.resources import Created, Resource, Until
from jepsen_lite.targets.app.session import FAILURES, FIRST_MARKER, Session

_NOT_VOUCHED: Final = Gap(
    GapCode.NOT_SELECTED,
    "updates and deletions",
    "without isolation, they could change real data",
    "leave out --no-isolation",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Choices:
    """What the user has said about the requests. *mask* hides the secrets in a text."""

    written: Resource | None = None
    wanted: tuple[str, ...] = ()
    until: Until | None = None
    openapi: Description | str | None = None
    """The description from a file, or the path at which the application serves it."""
    login: str | None = None
    login_request: Call | None = None
    headers: dict[str, str] = field(default_factory=dict)
    may_edit: bool = True
    allows_lost_updates: bool = False
    mask: Callable[[str], str]
    seconds: float = math.inf
    """After this time, the survey tries no further updates and deletions."""


class Survey:
    """What the application at *node* does. *say* prints a line, and *show* a status.

    The constructor raises `Untestable` if there is nothing to test.
    """

    def __init__(
        self, node: Node, choices: Choices, say: Callable[[str], None], show: Callable[[str], None]
    ) -> None:
        self.choices, self._say, self._show = choices, say, show
        self.session = Session(Login(node, choices.headers, choices.login))
        self.samples: list[Created] = []
        """An object of each resource that can be tested. It is never changed."""
        self._experiments = Experiments(self.session, count(FIRST_MARKER - 1, -1), choices.mask)
        self.gaps = self._experiments.gaps
        self._deadline = time.monotonic() + choices.seconds
        self._ids: dict[str, str] = {}
        self._errors: dict[str, Exception] = {}
        found = dict(self._candidates(self._log_in_and_describe()))
        self.total = len(found)
        """How many resources the application has."""
        self._try_all(found)
        self._require_resources()
        self.gaps += [_gap_of(name, error) for name, error in self._errors.items()]
        self.gaps += [_NOT_VOUCHED] * (not choices.may_edit)
        for name, error in self._errors.items():
            say(f"leaving out {name}: {error}")

    def _log_in_and_describe(self) -> Description | None:
        choices, login = self.choices, self.session.login
        if choices.login_request:
            login.calls = [choices.login_request]
            for _, response in login.renew():
                raise Untestable(
                    "the login request got neither a token nor a cookie: "
                    f"{self._experiments.quote(response)}\ncheck --login-request; the Procfile's "
                    "release must create that user in a new database"
                )
        description = choices.openapi if isinstance(choices.openapi, Description) else None
        if isinstance(choices.openapi, str):
            description = Description.find(self._text_at, choices.openapi)
        elif description is None and (choices.login or not choices.written):
            description = Description.find(self._text_at)
        if description is None and (choices.openapi or not choices.written):
            place = choices.openapi or "a usual path"
            raise Untestable(
                f"the application serves no OpenAPI description at {place}; give its path or file "
                "with --openapi, or the requests with --create and --fetch"
            )
        if description is not None:
            login.token_prefix = description.token_prefix
            if choices.login and not choices.login_request:
                user, _, password = choices.login.partition(":")
                login.calls = list(description.logins(user, password))
            for call, response in login.renew():
                self._say(f"logging in at {call.path} got {response.status}, and no token")
        return description

    def _text_at(self, path: str) -> str:
        try:
            return self.session.send(Call("GET", path)).text
        except (OSError, HTTPException):  # A server may drop the connection for an unknown path.
            return ""

    def _candidates(self, description: Description | None) -> Iterator[tuple[str, Resource | str]]:
        if (written := self.choices.written) is not None:
            described = description and description.complete(written, self._ids)
            yield written.name, described or replace(written, templates=_usual_templates(written))
        elif description is not None:
            yield from description.resources(self._ids)
            reason, remedy = "no GET fetches what it creates", "test it with --create and --fetch"
            actions = [f"POST {name}" for name in description.actions()]
            self.gaps += (Gap(GapCode.NOT_APPLICABLE, name, reason, remedy) for name in actions)
            if actions:
                self._say(f"not sending {', '.join(actions)}: {reason}")

    def _try_all(self, found: dict[str, Resource | str]) -> None:
        wanted, pending = {name.strip("/") for name in self.choices.wanted}, []
        for name, resource in found.items():
            if wanted and name.strip("/") not in wanted and not self.choices.written:
                self.gaps.append(
                    Gap(GapCode.NOT_SELECTED, name, "--resource does not name it", "add it")
                )
            elif isinstance(resource, str):
                self._errors[name] = UnusableError(resource)
            else:
                pending.append(resource)
        while pending:
            known = len(self.samples)
            pending = [resource for resource in pending if self._is_refused(resource)]
            if len(self.samples) == known:  # Otherwise, they may refer to an object of this round.
                break

    def _is_refused(self, resource: Resource) -> bool:
        """Try *resource*, and return whether the application has refused to create an object."""
        self._show(f"trying {resource.name}")
        try:
            self._try(resource)
        except WrongUntilError as form:
            raise Untestable(
                f"the objects of {resource.name} are JSON, so --until must name a field and its "
                f"value, as in --until {self.choices.mask(str(form))}"
            ) from None
        except (UnusableError, *FAILURES) as error:
            self._errors[resource.name] = error
        except Exception as error:  # noqa: BLE001  # a description may have anything in it
            why = f"no request could be made from its schema: {type(error).__name__}: {error}"
            self._errors[resource.name] = UnusableError(why)
        else:
            self._errors.pop(resource.name, None)
        return isinstance(self._errors.get(resource.name), (RefusedError, *FAILURES))

    def _try(self, resource: Resource) -> None:
        choices, experiments = self.choices, self._experiments
        insists = self.total == 1 or bool(choices.wanted)
        try:
            sample = experiments.learn_objects(resource, choices.until, insists=insists)
        except RefusedError:
            if resource.create_in_full is None:
                raise
            in_full = replace(resource, create=resource.create_in_full)
            sample = experiments.learn_objects(in_full, choices.until, insists=insists)
        resource = sample.resource
        if sample.may_be_late:
            reason = "its objects are finished in the background, which may change them too"
            for template in (one for one in resource.templates if one.is_declared):
                self.gaps.append(Gap(GapCode.METHOD_LIMIT, resource.kind_of(template), reason))
        elif choices.may_edit and time.monotonic() > self._deadline:
            reason = "there was no time to try them"
            remedy = "name fewer resources with --resource, or raise the target's start_seconds"
            self.gaps.append(Gap(GapCode.OVER_BUDGET, f"edits of {resource.name}", reason, remedy))
        elif choices.may_edit:
            resource = replace(resource, changes=experiments.learn_changes(resource))
        self.samples.append(replace(sample, resource=resource))
        self._ids[resource.name] = sample.path.rstrip("/").rpartition("/")[2]
        methods = dict.fromkeys(("GET", *(change.method for change in resource.changes)))
        path = resource.fetch.partition("?")[0]
        self._say(f"using {resource.creation}, and {', '.join(methods)} {path}")

    def _require_resources(self) -> None:
        """Raise `Untestable` unless some resource works, and so does each that the user wants."""
        choices, failures = self.choices, {} if self.samples else dict(self._errors)
        if choices.wanted and not choices.written:
            used = {one.resource.name.strip("/") for one in self.samples}
            known = {name.strip("/"): why for name, why in self._errors.items()}
            absent = UnusableError("the description has no such POST with a GET for its objects")
            failures = {
                name: known.get(name.strip("/"), absent)
                for name in choices.wanted
                if name.strip("/") not in used
            }
        if failures or not self.samples:
            what = "a resource that you named" if choices.wanted else "the application"
            lines = "".join(f"\n  {name}: {why}" for name, why in failures.items())
            raise Untestable(
                f"no object of {what} could be created and fetched{lines}\n{self._advice()}"
            )
        if choices.until and not any(one.resource.until for one in self.samples):
            raise Untestable(
                f"no object was seen with --until {choices.until.text}; check that field, and name "
                "the resources that get it with --resource"
            )

    def _advice(self) -> str:
        choices = self.choices
        if self._experiments.was_denied and (choices.login or choices.login_request):
            return "check --login; the Procfile's release must create that user in a new database"
        if self._experiments.was_denied:
            return "log in with --login or --login-request, or send valid credentials with --header"
        if any(isinstance(error, UnseenError) for error in self._errors.values()):
            return (
                "either an acknowledged object was lost, or that GET cannot show it with its marker"
            )
        if choices.written:
            return "compare --create, --fetch and --until with those responses"
        return "give the requests with --create and --fetch"


def _usual_templates(written: Resource) -> tuple[Template, ...]:
    """Return the methods that a resource without a description may have, with its own fields."""
    example = written.create(FIRST_MARKER)

    def body(marker: int) -> object:
        return written.create(marker).data

    templates = {
        "PATCH": Template("PATCH", example.media, most=body),
        "PUT": Template("PUT", example.media, body, body),
        "DELETE": Template("DELETE"),
    }
    return tuple(templates[method] for method in METHODS if method != example.method)


def _gap_of(name: str, error: Exception) -> Gap:
    if isinstance(error, UnseenError):
        reason = f"an acknowledged object of {name} never appeared: {error}"
        remedy = "repair that, or if it is intended, name the other resources with --resource"
        return Gap(GapCode.NOTHING_OBSERVED, name, reason, remedy)
    remedy = "test it with --create and --fetch, or name the other resources with --resource"
    return Gap(GapCode.PARTLY_CHECKED, name, str(error), remedy)
