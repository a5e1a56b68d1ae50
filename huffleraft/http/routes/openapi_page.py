"""`GET /v1/openapi.html`: the OpenAPI document for people, with a `curl` line for each operation.

It says nothing that is the node's own, so that a browser may open it without a token.  All text of
the document becomes text, never markup; what stands there in backquotes is shown as code.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from functools import cache
from html import escape
from typing import Any, Final

from huffleraft.http.openapi import ALL_SCHEMAS, document
from huffleraft.http.openapi_parts import HEADERS, PLACE, SECURITY, Json
from huffleraft.http.routes.web_page import WebPage
from huffleraft.machine.limits import INTEGER_MAX

_METHODS: Final = ("get", "head", "put", "post", "delete")

_EXAMPLES: Final[Mapping[str, str]] = {
    "key": "greeting",
    "old": "aGVsbG8=",
    "new": "Z29vZGJ5ZQ==",
    "id": "n4",
    "address": "127.0.0.1:7204",
    "to": "n2",
    "level": "debug",
    "method": "add",
    "lease": "128",
}
"""What stands in the `curl` lines for what a path or a body has to name; else its name does."""

_PROOFS: Final = {
    "http": '-H "Authorization: Bearer TOKEN"',
    "mutualTLS": "--cacert ca.crt --cert alice.crt --key alice.key",
}
"""What `curl` has to be told besides, by the type of the scheme."""

_STYLE: Final = """
body { max-width: 75rem }
pre, code { font: .85rem/1.5 ui-monospace, monospace }
pre { margin: .5rem 0; white-space: pre-wrap }
pre small { display: inline }
pre.ask { padding: .6rem .75rem; background: var(--back); border-radius: .35rem }
h2 code { font-size: 1rem; font-weight: 600 }
h3 { margin: 1rem 0 0; color: var(--dim); font-size: .85rem; font-weight: normal }
tbody th { width: 12rem; font-size: .85rem }
nav { margin-top: 1rem; font-size: .85rem }
header p { margin-top: .5rem; max-width: 50rem }
nav li { margin-top: .35rem }
nav a { text-decoration: none }
nav a:hover { text-decoration: underline }
section { scroll-margin-top: 1rem }
@media (max-width: 40rem) { tbody th { width: 7rem } }
@media (min-width: 60rem) {
  main { display: grid; grid-template-columns: 18rem minmax(0, 1fr); gap: 0 2rem }
  header { grid-column: 1 / 3 }
  nav { position: sticky; top: 0; max-height: 100vh; overflow: auto; padding-bottom: 1rem }
}
"""

_SCRIPT: Final = """
for (const here of document.querySelectorAll(".here")) here.textContent = location.origin
"""


@cache
def page() -> WebPage:
    """The whole page."""
    said = document("")
    operations = [
        (path, method, {"parameters": [], **item[method]}, item.get("parameters", []))
        for path, item in said["paths"].items()
        for method in _METHODS
        if method in item
    ]
    anywhere = set.intersection(*(_refusals(operation) for _, _, operation, _ in operations))
    links = "".join(
        f'<li><a href="#{_text(operation["operationId"])}">{_name(path, method)}</a></li>'
        for path, method, operation, _ in operations
    )
    main = (
        f"<header><h1>The HTTP API</h1><p>{_text(said['info']['description'])}</p></header>"
        f'<nav aria-label="Operations"><ul>{links}<li><a href="#all">All operations</a></li>'
        f'<li><a href="/">The cluster, live</a></li></ul></nav><div>'
        + "".join(_operation(*one, anywhere) for one in operations)
        + _of_all(anywhere)
        + "</div>"
    )
    return WebPage(
        f"<title>huffleraft: the HTTP API</title><style>{_STYLE}</style><body><main>{main}</main>"
        f"<script>{_SCRIPT}</script>".encode()
    )


def _refusals(operation: Json) -> set[tuple[str, str]]:
    return {(status, told["description"]) for status, told in operation["responses"].items()}


def _operation(
    path: str, method: str, operation: Json, of_path: list[Json], anywhere: set[tuple[str, str]]
) -> str:
    """All that is said of one operation, but what is said of all."""
    parameters = [
        (f"{_text(one['name'])} <small>{_text(one['in'])}</small>", one)
        for one in (*of_path, *operation["parameters"])
    ]
    asked = operation.get("requestBody")
    answers = {
        status: told
        for status, told in operation["responses"].items()
        if (status, told["description"]) not in anywhere
    }
    return (
        f'<section id="{_text(operation["operationId"])}"><h2>{_name(path, method)}</h2>'
        f"<p>{_text(operation['summary'])}.</p>"
        f'<pre class="ask">{_curl(path, method, operation)}</pre>'
        + _table("Parameters", ((name, _parameter(one)) for name, one in parameters))
        + (f"<h3>Body</h3>{_content(asked)}" if asked else "")
        + _table("Answers", ((status, _answer(told)) for status, told in answers.items()))
        + "</section>"
    )


def _of_all(anywhere: set[tuple[str, str]]) -> str:
    """What holds for every operation."""
    proofs = (
        (name, f"{_text(one['description'])}<pre>curl {_text(_PROOFS[one['type']])}</pre>")
        for name, one in SECURITY.items()
    )
    headers = ((name, _text(one.get("description", ""))) for name, one in HEADERS.items())
    refusal = ALL_SCHEMAS["Problem"]
    problem = f"{_text(refusal['description'])}<pre>{_shape(refusal)}</pre>"
    return (
        '<section id="all"><h2>All operations</h2>'
        + _table("Who asks", proofs)
        + _table("Errors", ((status, _text(why)) for status, why in sorted(anywhere)))
        + f"<h3>The document of an error</h3>{problem}"
        + _table("Headers of answers", headers)
        + "</section>"
    )


def _name(path: str, method: str) -> str:
    return f"<code>{method.upper()} {_text(path)}</code>"


def _text(text: str) -> str:
    """*text* as text, with code where it has backquotes."""
    return re.sub("`([^`]+)`", r"<code>\1</code>", escape(text))


def _table(title: str, rows: Iterable[tuple[str, str]]) -> str:
    """Rows of a name and what is said of it; nothing where there are none."""
    lines = "".join(f'<tr><th scope="row">{name}</th><td>{told}</td></tr>' for name, told in rows)
    return f"<h3>{title}</h3><table><tbody>{lines}</tbody></table>" if lines else ""


def _parameter(one: Json) -> str:
    schema = one["schema"]
    said = [_kind(schema)]
    bounds = {"minimum": "from", "exclusiveMinimum": "above", "maximum": "up to"}
    for name, word in bounds.items():
        if schema.get(name, INTEGER_MAX) != INTEGER_MAX:
            said.append(f"{word} {schema[name]:g}")
    if schema.get("default", "") != "":
        said.append(f"default {json.dumps(schema['default']).strip(chr(34))}")
    return f"{_text(one['description'])}<small>{_text(', '.join(said))}</small>"


def _answer(told: Json) -> str:
    headers = ", ".join(_text(name) for name in told["headers"] if name not in PLACE)
    return f"{_text(told['description'])}{_content(told)}<small>{headers}</small>"


def _content(told: Json) -> str:
    """What a body holds; nothing of a problem, which is the same everywhere."""
    shown = _text(told.get("description", "")) if "headers" not in told else ""
    for kind, content in told.get("content", {}).items():
        if kind == "application/json":
            shown += f"<pre>{_shape(content['schema'])}</pre>"
        elif kind != "application/problem+json":
            shown += f" <small>{_text(kind)}</small>"
    return shown


# Examples.


def _curl(path: str, method: str, operation: Json) -> str:
    """A line that asks for *operation*."""
    words = ["curl"]
    if "307" in operation["responses"]:
        words.append("-L")
    content = operation.get("requestBody", {}).get("content", {})
    if method == "head":
        words.append("-I")
    elif method not in ("get", "post") or (method == "post" and not content):
        words.append(f"-X {method.upper()}")
    for kind, body in content.items():
        is_json = kind == "application/json"
        words.append(f"-d '{_body(body['schema'])}'" if is_json else "--data-binary hello")
    asked = re.sub("{(.*?)}", lambda found: _example(found[1]), path)
    options = [one for one in operation.get("parameters", ()) if one.get("in") == "query"]
    if required := [one["name"] for one in options if one.get("required")]:
        asked += "'?" + "&".join(f"{name}={_example(name)}" for name in required) + "'"
    return f'{_text(" ".join(words))} <span class="here">http://127.0.0.1:7201</span>{_text(asked)}'


def _body(schema: Json) -> str:
    """The least that a body of this *schema* has to say, or one thing that it may."""
    schema = _resolved(schema.get("oneOf", [schema])[0])
    if "examples" in schema:
        return json.dumps(schema["examples"][0])
    named = schema.get("required") or schema["properties"]
    return json.dumps({name: _example(name) for name in named})


def _example(name: str) -> str:
    return _EXAMPLES.get(name, name.upper())


# Schemas.


def _resolved(schema: Json) -> Json:
    if "$ref" not in schema:
        return schema
    found: Json = ALL_SCHEMAS[schema["$ref"].rpartition("/")[2]]
    return found


def _shape(schema: Json, indent: str = "", inside: tuple[str, ...] = ()) -> str:
    """What a value of this *schema* looks like: JSON, with the kinds of values in their places.

    It stands *inside* values of the schemas named.
    """
    if "discriminator" in schema:
        kinds = [_in_a_line(_resolved(one)) for one in schema["anyOf"]]
        return f"\n{indent}".join(kinds)
    named = schema.get("$ref", "").rpartition("/")[2]
    if named and named in inside:
        return f"{{{_text(named.lower())}, as above}}"
    schema, inside = _resolved(schema), (*inside, named)
    if all("type" in one for one in schema.get("anyOf", [{}])):
        return _text(_kind(schema))
    several = schema.get("oneOf") or ("properties" not in schema and schema.get("anyOf"))
    if several:
        return "\nor\n".join(_shape(one, "", inside) for one in several)
    if "properties" in schema:
        return _object(schema, indent, inside)
    if "items" in schema:
        return f"[{_shape(schema['items'], indent, inside)}, ...]"
    if isinstance(schema.get("additionalProperties"), dict):
        return f'{{"...": {_shape(schema["additionalProperties"], indent, inside)}}}'
    return _text(_kind(schema))


def _in_a_line(schema: Json) -> str:
    """One of several kinds of objects, which may hold each other."""
    fields = (
        _text(f'"{name}"{"" if name in schema["required"] else "?"}: {_kind(one)}')
        for name, one in schema["properties"].items()
    )
    return f"{{{', '.join(fields)}}}"


def _object(schema: Json, indent: str, inside: tuple[str, ...]) -> str:
    deeper = f"{indent}  "
    lines = []
    *_, last = schema["properties"]
    for name, one in schema["properties"].items():
        end = "" if name == last else ","
        mark = "" if name in schema.get("required", ()) else "?"
        note = f"  <small># {_text(one['description'])}</small>" if "description" in one else ""
        shape = _shape(one, deeper, inside)
        lines.append(f'{deeper}"{_text(name)}"{mark}: {shape}{end}{note}\n')
    return f"{{\n{''.join(lines)}{indent}}}"


def _kind(schema: Json) -> str:
    """What a simple value may be, in words."""
    if "const" in schema:
        return json.dumps(schema["const"])
    if "enum" in schema:
        return " | ".join(schema["enum"])
    if "anyOf" in schema:
        return " or ".join(map(_kind, schema["anyOf"]))
    kinds: Any = schema.get("type", "anything")
    kind = " or ".join([kinds] if isinstance(kinds, str) else kinds)
    if "contentEncoding" in schema:
        kind = kind.replace("string", schema["contentEncoding"])
    return kind
