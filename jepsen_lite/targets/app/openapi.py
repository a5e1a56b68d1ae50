"""Find the resources and the login in an application's description, in OpenAPI 3 or Swagger 2.0."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final, NoReturn, Self
from urllib.parse import urljoin, urlsplit

import jsonref
import yaml

from jepsen_lite.targets.app.bodies import Maker, Schema, plain
from jepsen_lite.targets.app.changes import METHODS, Template
from jepsen_lite.targets.app.http import FORM, JSON, Call
from jepsen_lite.targets.app.resources import PLACEHOLDER, Resource

PLACES: Final = (
    *(
        f"{prefix}/{name}"
        for prefix in ("", "/api", "/api/v1", "/v1")
        for name in ("openapi.json", "schema/", "schema", "openapi", "openapi.yaml", "swagger.json")
    ),
    *("/api-json", "/docs-json", "/swagger-json"),  # NestJS
    "/schema/openapi.json",  # Litestar
    *("/apispec.json", "/apispec_1.json"),  # APIFairy, Flasgger
    *("/v3/api-docs", "/v2/api-docs", "/q/openapi"),  # springdoc, Springfox, Quarkus
    *("/swagger/v1/swagger.json", "/openapi/v1.json"),  # ASP.NET Core
    *("/documentation/json", "/docs/json"),  # Fastify
    "/swagger/doc.json",  # swag, for Go
    "/api-docs/v1/swagger.yaml",  # rswag, for Rails
    *("/docs/api.json", "/docs/api-docs.json"),  # Scramble and L5-Swagger, for Laravel
)
"""Where applications serve their descriptions, unless a page of documentation says otherwise."""

_PAGE: Final = "/docs"
_USER_FIELDS: Final = ("username", "email", "login")

_ODDITIES: Final = (jsonref.JsonRefError, AttributeError, LookupError, TypeError, RecursionError)
"""What the reading of a malformed part raises."""


class Description:
    """The *document* that describes an application."""

    def __init__(self, document: Mapping[str, Any]) -> None:
        self._document = jsonref.replace_refs(document, loader=_refuse_other_files)
        server = (self._document.get("servers") or [{"url": self._document.get("basePath", "")}])[0]
        url = PLACEHOLDER.sub(
            lambda found: str(server.get("variables", {}).get(found[1], {}).get("default", "")),
            server.get("url", ""),
        )
        self._base = urlsplit(url).path.rstrip("/")
        self._paths: dict[str, Any] = {}
        self._unreadable: dict[str, str] = {}
        for path, item in self._document["paths"].items():
            try:
                self._paths[path] = dict(item)
            except (*_ODDITIES, ValueError) as error:
                self._unreadable[self._base + path] = f"its description cannot be read: {error}"

    @classmethod
    def parse(cls, text: str) -> Self | None:
        """Return the description in the JSON or YAML *text*, or None if that is something else."""
        with suppress(ValueError, yaml.YAMLError, *_ODDITIES):
            document = (json.loads if text.lstrip().startswith("{") else yaml.safe_load)(text)
            if document.keys() & {"openapi", "swagger"}:
                return cls(document)
        return None

    @classmethod
    def find(cls, get: Callable[[str], str], path: str = "") -> Self | None:
        """Return the description that the application serves at *path*, or else at a usual one."""
        paths = [path] if path else [*_named_in(get(_PAGE)), *PLACES]
        return next(filter(None, (cls.parse(get(one)) for one in paths)), None)

    def resources(self, ids: Mapping[str, str]) -> Iterator[tuple[str, Resource | str]]:
        """Yield the path of each POST that has a GET, with its resource or why it has none.

        *ids* is a live view of an existing id for each resource.
        """
        yield from self._unreadable.items()
        for path, item in self._paths.items():
            if "post" in item and (fetch := self._fetch_of(path)):
                try:
                    found = self._resource(path, fetch, ids)
                except _ODDITIES as error:
                    found = f"its description cannot be read: {error}"
                yield self._base + path, found

    def actions(self) -> list[str]:
        """Return the path of each POST that has no GET, such as a login."""
        posts = (path for path, item in self._paths.items() if "post" in item)
        return [self._base + path for path in posts if not self._fetch_of(path)]

    def complete(self, written: Resource, ids: Mapping[str, str]) -> Resource | None:
        """Return *written* with its updates, deletions and idempotency key, if they are known."""
        for name, found in self.resources(ids):
            if isinstance(found, Resource) and name.strip("/") == written.name.strip("/"):
                return replace(written, templates=found.templates, key_header=found.key_header)
        return None

    def logins(self, user: str, password: str) -> Iterator[Call]:
        """Yield the requests that may exchange a password for a token, the likeliest first."""
        for scheme in self._schemes():
            flow = (
                scheme
                if scheme.get("flow") == "password"
                else scheme.get("flows", {}).get("password")
            )
            if flow:
                path = urljoin(f"{self._base}/", urlsplit(flow["tokenUrl"]).path)
                fields = {"grant_type": "password", "username": user, "password": password}
                yield Call.encode("POST", path, FORM, fields)
        for path, item in self._paths.items():
            with suppress(*_ODDITIES):
                if (
                    "post" in item
                    and re.search("token|login", path)
                    and (body := self._body(path, "post"))
                ):
                    offered = plain(body[1]).get("properties", {})
                    names = [name for name in _USER_FIELDS if name in offered]
                    if names and "password" in offered:
                        fields = {names[0]: user, "password": password}
                        yield Call.encode("POST", self._base + path, body[0], fields)

    @property
    def token_prefix(self) -> str:
        """The word before a token in the header `Authorization`. Django's is not `Bearer`."""
        schemes = self._schemes()
        has_own = any(one.get("name") == "Authorization" for one in schemes)
        has_bearer = any(
            "bearer" in str(one).lower() or one.get("type") == "oauth2" for one in schemes
        )
        return "Token" if has_own and not has_bearer else "Bearer"

    def _schemes(self) -> list[Any]:
        newer = self._document.get("components", {}).get("securitySchemes", {})
        return list((newer or self._document.get("securityDefinitions", {})).values())

    def _fetch_of(self, path: str) -> str | None:
        """Return the path of one object. For `/shops/{id}/tags`, that may be `/tags/{id}`."""
        parent, _, name = path.rstrip("/").rpartition("/")
        prefix = ".*" if "{" in parent else re.escape(parent)
        one = prefix + re.escape(f"/{name}" if name else "") + r"/\{[^{}/]+\}/?"
        fetches = (p for p, item in self._paths.items() if re.fullmatch(one, p) and "get" in item)
        return next(fetches, None)

    def _resource(self, path: str, fetch: str, ids: Mapping[str, str]) -> Resource | str:
        if "{" in path:
            return "it belongs to another object"
        if (body := self._body(path, "post")) is None:
            return "it takes neither JSON nor a form"
        name, (media, schema) = self._base + path, body
        keys = [header for header in self._headers(path, "post") if "idempoten" in header]
        # Two methods of one path may give its placeholder different names.
        items = [p for p in self._paths if PLACEHOLDER.sub("", p) == PLACEHOLDER.sub("", fetch)]
        offered = {
            method: p for p in items for method in METHODS if method.lower() in self._paths[p]
        }
        return Resource(
            name,
            lambda marker: Call.encode("POST", name, media, Maker(marker, ids).body(schema)),
            self._base + fetch,
            tuple(self._template(item, method, ids) for method, item in offered.items()),
            key_header=next(iter(keys), ""),
            create_in_full=lambda marker: Call.encode(
                "POST", name, media, _value(schema, ids, marker, has_all=True)
            ),
        )

    def _template(self, path: str, method: str, ids: Mapping[str, str]) -> Template:
        media, schema = self._body(path, method.lower()) or (JSON, {})
        least, most = (partial(_value, schema, ids, has_all=has_all) for has_all in (False, True))
        is_conditional = "if-match" in self._headers(path, method.lower())
        return Template(method, media, least, most, is_declared=True, is_conditional=is_conditional)

    def _parameters(self, path: str, method: str, place: str) -> list[Any]:
        item = self._paths[path]
        every = (*item.get("parameters", ()), *item[method].get("parameters", ()))
        return [one for one in every if one.get("in") == place]

    def _headers(self, path: str, method: str) -> list[str]:
        return [one["name"].lower() for one in self._parameters(path, method, "header")]

    def _body(self, path: str, method: str) -> tuple[str, Schema] | None:
        for body in self._parameters(path, method, "body"):  # Swagger 2.0 has these two kinds.
            return JSON, body.get("schema", {})
        if fields := {one["name"]: one for one in self._parameters(path, method, "formData")}:
            required = [name for name, one in fields.items() if one.get("required")]
            properties = {name: {**one, "required": ()} for name, one in fields.items()}
            return FORM, {"properties": properties, "required": required}
        content = self._paths[path][method].get("requestBody", {}).get("content", {})
        kinds = (JSON, *(one for one in content if re.search(r"\bjson\b", one)), FORM)
        media = next((one for one in kinds if one in content), None)
        return None if media is None else (media, content[media].get("schema", {}))


def _value(schema: Schema, ids: Mapping[str, str], marker: int, *, has_all: bool) -> object:
    return Maker(marker, ids, has_all).value(schema)


def _named_in(page: str) -> list[str]:
    """Return the paths that a page of Swagger UI loads."""
    return re.findall(r"""\burl: *['"](/[^'"]*)""", page)


def _refuse_other_files(uri: str) -> NoReturn:
    raise ValueError(f"it refers to another file, {uri}")
