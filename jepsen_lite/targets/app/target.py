"""`WebApp`: the processes of a Procfile, with the PostgreSQL and Redis that they need."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, TypeAlias
from urllib.parse import parse_qsl, urlsplit

from jepsen_lite import Node, Role, Target, Untestable
from jepsen_lite.masking import mask_values
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import InvalidPlan, RunPlan
from jepsen_lite.run.components import Perform
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.progress import Progress
from jepsen_lite.run.target_run import target_run
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.targets.app.fields import leaves
from jepsen_lite.targets.app.http import Call
from jepsen_lite.targets.app.login import basic_token
from jepsen_lite.targets.app.needs import VARIABLES, is_needed
from jepsen_lite.targets.app.resources import Resource, Until
from jepsen_lite.targets.app.sandbox.launch import RELEASE, Launch, call_note, launcher
from jepsen_lite.targets.app.sandbox.view import TEMPORARY
from jepsen_lite.targets.app.starts import Starts, require_isolation
from jepsen_lite.targets.installed import missing_library
from jepsen_lite.targets.services import PostgresService, RedisService

try:
    from jepsen_lite.targets.app.folder import Folder, read_text
    from jepsen_lite.targets.app.openapi import Description
    from jepsen_lite.targets.app.survey import Choices, Survey
    from jepsen_lite.targets.app.workload import Client, Objects
except ImportError:
    raise missing_library("jsonref", "python-dotenv", "pyyaml") from None

__all__ = ["WebApp"]

_Service: TypeAlias = PostgresService | RedisService


class WebApp(Target):
    """The web application in *folder*. docs/jepsen-lite/web-applications.md has the options."""

    workload = Objects.name
    faults: Sequence[str] = ("kill-one", "crash")
    rate = 40
    operation_seconds = 2
    start_seconds = 120
    failover = False
    expected_failures = ("crash",)  # A platform restarts a process that exits.
    thorough_faults = ()
    secret_options: Sequence[str] = ("login", "login_request", "header")

    def __init__(
        self,
        folder: Path = Path(),
        command: str | None = None,
        create: str | None = None,
        fetch: str | None = None,
        until: str | None = None,
        resource: str = "",
        login: str | None = None,
        header: str | None = None,
        isolation: bool = True,
        *,
        openapi: str | None = None,
        login_request: str | None = None,
        without: str = "",
        allow_lost_updates: bool = False,
    ) -> None:
        wanted = tuple(filter(None, resource.split(",")))
        if (create is None) != (fetch is None):
            raise ValueError("create and fetch must be given together")
        if not (isolation or create or wanted):
            raise ValueError(
                "without isolation, a request could send mail or change real data, so name the "
                "harmless ones with --resource, or with --create and --fetch"
            )
        if login is not None and ":" not in login:
            raise ValueError("login must have the form USER:PASSWORD")
        logging_in = Call.parse(login_request or "")
        if login_request is not None and logging_in is None:
            raise ValueError(
                "the login request must be a method, a path and a body, as in "
                """'POST /login {"user": "ann", "password": "secret"}'"""
            )
        self._without = list(filter(None, without.split(",")))
        self._folder, self._is_isolated = Folder(Path(folder), command, self._without), isolation
        headers = _parse_headers(header or "")
        self._secrets = [*self._folder.secrets(), *_secrets_in(login, logging_in, headers)]
        typed = {"command": command, "create": create, "fetch": fetch, "until": until}
        quoting = (
            it for it, text in typed.items() if text and mask_values(text, self._secrets) != text
        )
        self.secret_options = (*self.secret_options, *quoting)
        self._choices = Choices(
            written=Resource.parse(create, fetch) if create and fetch else None,
            wanted=wanted,
            until=Until(until) if until else None,
            openapi=_read_description(openapi, self._folder.path) if openapi else None,
            login=login,
            login_request=logging_in,
            headers=headers,
            may_edit=isolation,
            allows_lost_updates=allow_lost_updates,
            mask=partial(mask_values, secrets=self._secrets),
            seconds=self.start_seconds / 2,
        )
        self._surveys: dict[Path, Survey] = {}
        self._starts = Starts(is_isolated=isolation)
        offered: dict[str, _Service] = {"db": PostgresService(), "redis": RedisService()}
        given = self._given_variables()
        needed = [role for role in offered if is_needed(role, given, self._folder.sources())]
        self.services = {role: offered[role] for role in needed}
        """The PostgreSQL and the Redis that the application needs, by role."""
        workers = [name for name in self._folder.processes if name not in {"web", *offered}]
        self.roles = (
            *(Role(name, clients=False) for name in self.services),
            Role("web", after=needed),
            *(Role(name, clients=False, after=["web", *needed]) for name in workers),
        )

    def own_run(self, plan: RunPlan) -> PlannedRun:
        """Return the usual run. With the default faults and a service, it has a short sweep."""
        if plan.network != "proxy":
            raise InvalidPlan("the target app has its own namespaces; leave out --network")
        is_default = "faults" not in plan.given and plan.faults == WebApp.faults
        has_sweep = is_default and bool(self.services)
        plan = replace(plan, has_short_sweep=has_sweep, gaps=(*plan.gaps, *self._unstarted()))
        return target_run(self, plan, partial(_ReportingSystem, starts=self._starts))

    def _unstarted(self) -> Iterator[Gap]:
        """Yield a gap for each line of the Procfile that is left out."""
        for name in self._without:
            yield Gap(GapCode.NOT_SELECTED, name, "--without left it out", "start it too")
        reason = "that name in the Procfile is kept for the test's own server"
        for name in VARIABLES.keys() & self._folder.processes.keys():
            yield Gap(GapCode.NOT_APPLICABLE, name, reason, "rename it if it is something else")

    def _given_variables(self) -> dict[str, str]:
        return {**os.environ, **self._folder.variables({})}

    def version(self) -> str | None:
        """Return the versions of the services."""
        return ", ".join(f"{role} {one.version()}" for role, one in self.services.items()) or None

    def prepare(self, me: Node, nodes: Sequence[Node]) -> None:
        """Create a database, or make the copy that all processes share."""
        if me.role in self.services:
            self.services[me.role].prepare(me)
        elif me.role == "web":
            (me.private / "tmp").mkdir(parents=True)
            self._folder.copy(me.private / "app", links_packages=not self._is_isolated)
            require_isolation(me, self._launch(me))

    def once(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        """Return the Procfile's `release`."""
        release = self._folder.release
        return [launcher(RELEASE, release)] if release and me.role == "web" else []

    def commands(self, me: Node, nodes: Sequence[Node]) -> Sequence[Sequence[str]]:
        """Return the launcher of a line of the Procfile, or of a service whose log needs masks."""
        if me.role in self.services:
            (command,) = self.services[me.role].commands(me)
            return [launcher(me.role, f"exec {shlex.join(command)}") if self._secrets else command]
        self._starts.note(me)
        return [launcher(me.role, self._folder.processes[me.role])]

    def environment(self, me: Node) -> Mapping[str, str | None]:
        """Return the launcher's instructions, and the environment of a service."""
        if me.role in self.services:
            launch = Launch(copy=str(me.dir), secrets=self._secrets)
            return {**self.services[me.role].environment(me), **launch.environment()}
        return self._launch(me).environment()

    def variables(self, me: Node) -> dict[str, str]:
        """Return the variables that a process of the application gets, besides your own."""
        variables = self._given_variables()
        path = [*map(str, self._folder.programs()), variables.get("PATH", os.defpath)]
        own = {"PORT": str(me.listen["client"]), "PATH": os.pathsep.join(path)}
        own["PYTHONUNBUFFERED"] = "1"
        if self._is_isolated:
            own |= {"TMPDIR": str(TEMPORARY), "XDG_CACHE_HOME": str(TEMPORARY / ".jepsen-cache")}
        for node in me.peers:
            if node.role in self.services:
                name, url = VARIABLES[node.role], urlsplit(self.services[node.role].url(node))
                scheme = urlsplit(variables.get(name, "")).scheme  # It may name a driver.
                own[name] = url._replace(scheme=scheme if "+" in scheme else url.scheme).geturl()
                if node.role == "db":
                    own |= {"PGHOST": node.host, "PGPORT": str(url.port)}
                    own |= {"PGUSER": url.username or "", "PGPASSWORD": url.password or ""}
                    own |= {"PGDATABASE": url.path.lstrip("/"), "PGHOSTADDR": node.host}
                    own |= {"PGSSLMODE": "disable", "PGCHANNELBINDING": "disable"}
        return self._folder.variables(own)

    def _launch(self, me: Node) -> Launch:
        web = next(node for node in (me, *me.peers) if node.role == "web")
        return Launch(
            folder=str(self._folder.path),
            copy=str(web.private / "app"),
            temporary=str(web.private / "tmp"),
            installed=list(map(str, self._folder.installed)),
            is_isolated=self._is_isolated,
            port=me.listen["client"],
            services={
                one.role: one.public["client"] for one in me.peers if one.role in self.services
            },
            variables=self.variables(me),
            secrets=self._secrets,
        )

    def ready(self, node: Node) -> bool:
        """Return whether a service accepts requests, or a process of the Procfile is up."""
        if node.role in self.services:
            return bool(self.services[node.role].ready(node))
        return self._starts.is_ready(node)

    def client(self, node: Node) -> Client:
        """Return a client. The first one of each cluster finds out how to use the application."""
        return Client(partial(self._survey, node))

    def _survey(self, node: Node) -> Survey:
        if node.dir not in self._surveys:
            survey = Survey(node, self._choices, self._starts.say, self._starts.show)
            self._starts.show("")
            self._require_use_of_services(node)
            self._surveys[node.dir] = survey
        return self._surveys[node.dir]

    def _require_use_of_services(self, web: Node) -> None:
        notes = (one.dir / call_note(role) for one in (web, *web.peers) for role in self.services)
        if self.services and self._is_isolated and not any(map(Path.exists, notes)):
            names = " or ".join(VARIABLES[role] for role in self.services)
            raise Untestable(
                f"the application has stored an object without connecting to {names}, so faults "
                "there would show nothing; make it use that variable, or set the variable to "
                "nothing in .env to do without the service"
            )

    def extra_workloads(self) -> Mapping[str, type[Any]]:
        """Return the workload `objects`."""
        return {Objects.name: Objects}


class _ReportingSystem(TargetSystem):
    """Lets *starts* report to the user."""

    def __init__(self, target: Target, plan: RunPlan, *, starts: Starts) -> None:
        super().__init__(target, plan)
        self._starts = starts

    async def around_run(self, folder: Path, progress: Progress, proceed: Perform) -> None:
        self._starts.report_to(progress)
        await proceed()


def _read_description(place: str, folder: Path) -> Description | str:
    """Return the description in the file *place*, or else *place* as a path of the application."""
    for path in filter(Path.is_file, (Path(place), folder / place)):
        if description := Description.parse(read_text(path)):
            return description
        raise ValueError(f"{path} is not an OpenAPI or Swagger description, in JSON or YAML")
    if not place.startswith("/"):
        raise ValueError(f"openapi must be a file, or a path such as /docs/api.json, not {place!a}")
    return place


def _secrets_in(login: str | None, call: Call | None, headers: Mapping[str, str]) -> Iterator[str]:
    """Yield the password, and the values of the login request *call* and of *headers*."""
    if login is not None:
        yield from (login.partition(":")[2], basic_token(login))
    if call is not None:
        query = dict(parse_qsl(urlsplit(call.path).query))
        yield from (call.body, *(str(value) for _, value in leaves([call.data, query])))
    for value in headers.values():
        yield from (value, *value.split()[-1:])


def _parse_headers(lines: str) -> dict[str, str]:
    pairs = [line.partition(":") for line in lines.splitlines()]
    if not all(name.strip() and colon and (name + value).isascii() for name, colon, value in pairs):
        raise ValueError("a header must have the form 'NAME: VALUE', in ASCII")
    return {name.strip(): value.strip() for name, _, value in pairs}
