"""Find the resources and the login in an application's OpenAPI description."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, Final, NoReturn
from urllib.parse import urlencode, urljoin, urlsplit

import jsonref
import yaml

from jepsen_lite.targets.app.bodies import Maker, Schema, plain
from jepsen_lite.targets.app.http import FORM, JSON, Call, Response
from jepsen_lite.targets.app.resources import Resource

PLACES: Final = tuple(
    f"{prefix}/{name}"
    for prefix in ("", "/api", "/api/v1", "/v1")
    for name in ("openapi.json", "schema/", "schema", "openapi", "openapi.yaml", "swagger.json")
)
"""Where applications serve their descriptions, unless a page of documentation says otherwise."""

_PAGE: Final = "/docs"
_USER_FIELDS: Final = ("username", "email", "login")


class Description:
    """The OpenAPI *document* of an application."""

    def __init__(self, document: Mapping[str, Any]) -> None:
        self._document = jsonref.replace_refs(document, loader=_refuse_other_files)
        servers = self._document.get("servers") or [{}]
        self._base = urlsplit(servers[0].get("url", "")).path.rstrip("/")
        self._paths: Mapping[str, Any] = self._document["paths"]

    @classmethod
    def find(cls, get: Callable[[str], Response]) -> Description | None:
        """Return the description that the application serves, or None if it has none."""
        named = re.findall(r"""\burl: *['"](/[^'"]*)""", get(_PAGE).text)  # Swagger UI's
        for response in map(get, (*named, *PLACES)):
            try:
                is_json = response.text.lstrip().startswith("{")
                document = (json.loads if is_json else yaml.safe_load)(response.text)
            except (ValueError, yaml.YAMLError):
                continue
            if isinstance(document, dict) and {"openapi", "paths"} <= document.keys():
                return cls(document)
        return None

    def resources(
        self, until: str | None, ids: Mapping[str, str]
    ) -> Iterator[tuple[str, Resource | str]]:
        """Yield the path of each POST, with its resource or the reason why it has none.

        *ids* is a live view of an existing id for each resource.
        """
        for path in (path for path, item in self._paths.items() if "post" in item):
            name = self._base + path
            one = re.escape(path.rstrip("/")) + r"/\{[^{}/]+\}/?"
            fetches = [
                p for p, item in self._paths.items() if re.fullmatch(one, p) and "get" in item
            ]
            if "{" in path:
                yield name, "it belongs to another object"
            elif not fetches:
                yield name, f"there is no GET {name.rstrip('/')}/{{id}}"
            elif (body := self._body(path)) is None:
                yield name, "it takes neither JSON nor a form"
            else:
                create = partial(_create, name, *body, ids)
                yield name, Resource(name, create, self._base + fetches[0], until)

    def logins(self, user: str, password: str) -> Iterator[Call]:
        """Yield the requests that may exchange a password for a token, the likeliest first."""
        for scheme in self._schemes():
            if flow := scheme.get("flows", {}).get("password"):
                path = urljoin(f"{self._base}/", urlsplit(flow["tokenUrl"]).path)
                fields = {"grant_type": "password", "username": user, "password": password}
                yield _call(path, FORM, fields)
        for path, item in self._paths.items():
            if "post" in item and re.search("token|login", path) and (body := self._body(path)):
                offered = plain(body[1]).get("properties", {})
                names = [name for name in _USER_FIELDS if name in offered]
                if names and "password" in offered:
                    yield _call(self._base + path, body[0], {names[0]: user, "password": password})

    @property
    def token_prefix(self) -> str:
        """The word before a token in the header `Authorization`. Django's is not `Bearer`."""
        schemes = self._schemes()
        has_own = any(one.get("name") == "Authorization" for one in schemes)
        has_bearer = any(one.get("scheme") == "bearer" or "flows" in one for one in schemes)
        return "Token" if has_own and not has_bearer else "Bearer"

    def _schemes(self) -> list[Any]:
        return list(self._document.get("components", {}).get("securitySchemes", {}).values())

    def _body(self, path: str) -> tuple[str, Schema] | None:
        content = self._paths[path]["post"].get("requestBody", {}).get("content", {})
        media = next((one for one in (JSON, FORM) if one in content), None)
        return None if media is None else (media, content[media].get("schema", {}))


def _create(path: str, media: str, schema: Schema, ids: Mapping[str, str], marker: int) -> Call:
    return _call(path, media, Maker(marker, ids).body(schema))


def _call(path: str, media: str, body: Any) -> Call:
    return Call(
        "POST", path, json.dumps(body, default=str) if media == JSON else urlencode(body), media
    )


def _refuse_other_files(uri: str) -> NoReturn:
    raise ValueError(f"it refers to another file, {uri}")
