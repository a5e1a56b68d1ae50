"""`WebApp`: the processes of a Procfile, with the PostgreSQL and Redis that they need."""

from __future__ import annotations

import json
import os
import subprocess
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeAlias
from urllib.parse import quote_plus, urlsplit

from jepsen_lite import Node, Refused, Role, Target, TargetError, Untestable
from jepsen_lite.masking import mask_values
from jepsen_lite.targets.app.http import Call, basic_token, send
from jepsen_lite.targets.app.resources import Resource
from jepsen_lite.targets.app.sandbox.launch import RELEASE, Launch, call_note, launcher
from jepsen_lite.targets.app.sandbox.view import TEMPORARY
from jepsen_lite.targets.installed import missing_library
from jepsen_lite.targets.services import PostgresService, RedisService

try:
    from jepsen_lite.targets.app.folder import Folder
    from jepsen_lite.targets.app.session import Choices, Session
    from jepsen_lite.targets.app.workload import Client, Objects
except ImportError:
    raise missing_library("honcho", "jsonref", "python-dotenv", "pyyaml") from None

__all__ = ["WebApp"]

_VARIABLES: Final = {"db": "DATABASE_URL", "redis": "REDIS_URL"}
_FAILED_STARTS_MAX: Final = 2
_LINES: Final = 12
_Service: TypeAlias = PostgresService | RedisService


class WebApp(Target):
    """The web application in *folder*. docs/jepsen-lite/web-applications.md has the options."""

    workload = Objects.name
    faults: Sequence[str] = (
        "kill-one",
        "crash",
        "lost-response",
        "late-request",
        "kill-mid-request",
    )
    rate = 20
    operation_seconds = 2
    start_seconds = 120
    failover = False
    expected_failures = ("crash",)  # A platform restarts a process that exits.
    thorough_faults = ()
    secret_options = ("login", "header")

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
        self._folder, self._is_isolated = Folder(Path(folder), command), isolation
        headers = _parse_headers(header or "")
        self._secrets = [*self._folder.secrets(), *_secrets_in(login, headers)]
        self._choices = Choices(
            written=Resource.parse(create, fetch, until) if create and fetch else None,
            wanted=wanted,
            until=until,
            login=login,
            headers=headers,
            mask=partial(mask_values, secrets=self._secrets),
        )
        self._sessions: dict[Path, Session] = {}
        self._starts: Counter[Path] = Counter()
        offered: dict[str, _Service] = {"db": PostgresService(), "redis": RedisService()}
        needed = self._folder.services(self._given_variables())
        self.services = {role: offered[role] for role in needed}
        """The PostgreSQL and the Redis that the application needs, by role."""
        workers = [name for name in self._folder.processes if name not in {"web", *offered}]
        self.roles = (
            *(Role(name, clients=False) for name in self.services),
            Role("web", after=needed),
            *(Role(name, clients=False, after=["web", *needed]) for name in workers),
        )
        if self.services:  # Otherwise, there is no link to cut.
            self.faults = (*self.faults, "cut-mid-request")

    def _given_variables(self) -> dict[str, str]:
        return {**os.environ, **self._folder.variables}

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
            self._require_isolation(me)

    def _require_isolation(self, me: Node) -> None:
        trial = subprocess.run(
            launcher("trial", "true"),
            cwd=me.dir,
            env=os.environ | self._launch(me).environment(),
            capture_output=True,
            text=True,
            check=False,
        )
        if trial.returncode:
            raise TargetError(
                f"{trial.stderr.strip()}\nIsolation needs Linux 5.12 with user namespaces. To let "
                "the application reach your real files and servers instead, give --no-isolation"
            )

    def once(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        """Return the Procfile's `release`."""
        release = self._folder.release
        return [launcher(RELEASE, release)] if release and me.role == "web" else []

    def commands(self, me: Node, nodes: Sequence[Node]) -> Sequence[Sequence[str]]:
        """Return the command of a service, or the launcher of a line of the Procfile."""
        if me.role in self.services:
            return self.services[me.role].commands(me)
        self._starts[me.dir] += 1
        return [launcher(me.role, self._folder.processes[me.role])]

    def environment(self, me: Node) -> Mapping[str, str | None]:
        """Return the environment of a service, or the launcher's instructions."""
        if me.role in self.services:
            return self.services[me.role].environment(me)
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
                name, url = _VARIABLES[node.role], urlsplit(self.services[node.role].url(node))
                scheme = urlsplit(variables.get(name, "")).scheme  # It may name a driver.
                own[name] = url._replace(scheme=scheme if "+" in scheme else url.scheme).geturl()
                if node.role == "db":
                    own |= {"PGHOST": node.host, "PGPORT": str(url.port)}
                    own |= {"PGUSER": url.username or "", "PGPASSWORD": url.password or ""}
                    own["PGDATABASE"] = url.path.lstrip("/")
        return self._folder.variables | own

    def _launch(self, me: Node) -> Launch:
        if me.listen == me.public:
            raise TargetError("the target app has its own namespaces; leave out --network")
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
        """Return whether a service accepts requests, or the web server responds at all."""
        if node.role in self.services:
            return bool(self.services[node.role].ready(node))
        if node.role != "web":
            return True
        if self._starts[node.dir] > _FAILED_STARTS_MAX and node.dir not in self._sessions:
            log = node.dir.with_name("log").read_text(errors="replace").splitlines()
            raise TargetError("\n    ".join(("web exits before it responds:", *log[-_LINES:])))
        try:
            return send(node, Call("GET", "/favicon.ico"), {}).status > 0
        except (OSError, Refused):
            raise ConnectionError("web does not respond on $PORT at 127.0.0.1") from None

    def client(self, node: Node) -> Client:
        """Return a client. The first one of each cluster finds out how to use the application."""
        return Client(partial(self._session, node))

    def _session(self, node: Node) -> Session:
        if node.dir not in self._sessions:
            session = Session(node, self._choices)
            session.set_up()
            self._require_use_of_services(node)
            self._sessions[node.dir] = session
        return self._sessions[node.dir]

    def _require_use_of_services(self, web: Node) -> None:
        notes = (one.dir / call_note(role) for one in (web, *web.peers) for role in self.services)
        if self.services and self._is_isolated and not any(map(Path.exists, notes)):
            names = " or ".join(_VARIABLES[role] for role in self.services)
            raise Untestable(
                f"the application has stored an object without connecting to {names}, so faults "
                "there would show nothing; make it use that variable, or set the variable to "
                "nothing in .env to do without the service"
            )

    def extra_workloads(self) -> Mapping[str, type[Any]]:
        """Return the workload `objects`."""
        return {Objects.name: Objects}


def _secrets_in(login: str | None, headers: Mapping[str, str]) -> Iterator[str]:
    """Yield the password and the values of *headers*, in each form that a request gives them."""
    if login is not None:
        password = login.partition(":")[2]
        yield from (password, quote_plus(password), json.dumps(password)[1:-1], basic_token(login))
    for value in headers.values():
        yield from (value, *value.split()[-1:])


def _parse_headers(lines: str) -> dict[str, str]:
    pairs = [line.partition(":") for line in lines.splitlines()]
    if not all(name.strip() and colon and (name + value).isascii() for name, colon, value in pairs):
        raise ValueError("a header must have the form 'NAME: VALUE', in ASCII")
    return {name.strip(): value.strip() for name, _, value in pairs}
