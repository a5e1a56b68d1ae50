"""Renders the OpenAPI document as a web page, with a `curl` example for each operation.

All text from the document is HTML-escaped. Text in backquotes is shown as code.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from html import escape
from typing import Any, Final

from huffleraft.node.http.openapi.components import HEADERS, POSITION, SECURITY
from huffleraft.node.http.route import Json
from huffleraft.node.machine.limits import INTEGER_MAX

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
"""The values that the `curl` examples use, keyed by parameter or field name.

If a name is not listed here, the example uses the name in capitals as a placeholder.
"""

_CURL_AUTH: Final = {
    "http": '-H "Authorization: Bearer TOKEN"',
    "mutualTLS": "--cacert ca.crt --cert alice.crt --key alice.key",
}
"""The `curl` options that send credentials, by type of security scheme."""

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


def render_page(document: Json) -> str:
    """Return the HTML for *document*, without the head that all pages share."""
    document = _inline_schemas(document, document["components"]["schemas"])
    operations = [
        (path, method, item[method], item.get("parameters", []))
        for path, item in document["paths"].items()
        for method in _METHODS
        if method in item
    ]
    common = set.intersection(*(_list_responses(operation) for _, _, operation, _ in operations))
    links = "".join(
        f'<li><a href="#{_text(operation["operationId"])}">{_title(path, method)}</a></li>'
        for path, method, operation, _ in operations
    )
    main = (
        f"<header><h1>HTTP API</h1><p>{_text(document['info']['description'])}</p></header>"
        f'<nav aria-label="Operations"><ul>{links}'
        '<li><a href="#all">Common to all operations</a></li>'
        '<li><a href="/">Cluster dashboard</a></li></ul></nav><div>'
        + "".join(_operation(*one, common) for one in operations)
        + _common_section(common, document["components"]["schemas"]["Problem"])
        + "</div>"
    )
    return (
        f"<title>huffleraft HTTP API</title><style>{_STYLE}</style><body><main>{main}</main>"
        f"<script>{_SCRIPT}</script>"
    )


def _inline_schemas(part: Any, schemas: Json, inside: tuple[str, ...] = ()) -> Any:
    """Return a copy of *part*, with each reference replaced by its definition from *schemas*.

    *inside* names the schemas that are currently being expanded. A recursive reference to one of
    those becomes `{"recursive": name}`.
    """
    if isinstance(part, list):
        return [_inline_schemas(one, schemas, inside) for one in part]
    if not isinstance(part, dict):
        return part
    if (name := part.get("$ref", "").rpartition("/")[2]) in inside:
        return {"recursive": name}
    if name in schemas:
        return _inline_schemas(schemas[name], schemas, (*inside, name))
    return {key: _inline_schemas(value, schemas, inside) for key, value in part.items()}


def _list_responses(operation: Json) -> set[tuple[str, str]]:
    return {(status, one["description"]) for status, one in operation["responses"].items()}


def _operation(
    path: str, method: str, operation: Json, in_path: list[Json], common: set[tuple[str, str]]
) -> str:
    """Render the section for one operation.

    The responses in *common* are omitted, because every operation has them.
    """
    parameters = [
        (f"{_text(one['name'])} <small>{_text(one['in'])}</small>", _parameter(one))
        for one in (*in_path, *operation.get("parameters", ()))
    ]
    body = operation.get("requestBody")
    responses = [
        (status, _response(one))
        for status, one in operation["responses"].items()
        if (status, one["description"]) not in common
    ]
    return (
        f'<section id="{_text(operation["operationId"])}"><h2>{_title(path, method)}</h2>'
        f"<p>{_text(operation['summary'])}.</p>"
        f'<pre class="ask">{_curl(path, method, operation)}</pre>'
        + _table("Parameters", parameters)
        + (f"<h3>Body</h3>{_content(body)}" if body else "")
        + _table("Responses", responses)
        + "</section>"
    )


def _common_section(errors: set[tuple[str, str]], problem: Json) -> str:
    """Render the authentication schemes, errors and headers that all operations share."""
    schemes = (
        (name, f"{_text(one['description'])}<pre>curl {_text(_CURL_AUTH[one['type']])}</pre>")
        for name, one in SECURITY.items()
    )
    headers = ((name, _text(one["description"])) for name, one in HEADERS.items())
    return (
        '<section id="all"><h2>Common to all operations</h2>'
        + _table("Authentication", schemes)
        + _table("Errors", ((status, _text(why)) for status, why in sorted(errors)))
        + f"<h3>Error body</h3>{_text(problem['description'])}<pre>{_shape(problem)}</pre>"
        + _table("Response headers", headers)
        + "</section>"
    )


def _title(path: str, method: str) -> str:
    return f"<code>{method.upper()} {_text(path)}</code>"


def _text(text: str) -> str:
    """Escape *text* for HTML, and show the parts in backquotes as code."""
    return re.sub("`([^`]+)`", r"<code>\1</code>", escape(text))


def _table(title: str, rows: Iterable[tuple[str, str]]) -> str:
    """Render (name, description) pairs as a table, or return an empty string if there are none."""
    lines = "".join(f'<tr><th scope="row">{name}</th><td>{text}</td></tr>' for name, text in rows)
    return f"<h3>{title}</h3><table><tbody>{lines}</tbody></table>" if lines else ""


def _parameter(parameter: Json) -> str:
    schema = parameter["schema"]
    details = [_kind(schema)]
    bounds = {"minimum": "at least", "exclusiveMinimum": "more than", "maximum": "at most"}
    for name, words in bounds.items():
        if schema.get(name, INTEGER_MAX) != INTEGER_MAX:
            details.append(f"{words} {schema[name]:g}")
    if schema.get("default", "") != "":
        details.append(f"default {json.dumps(schema['default']).strip(chr(34))}")
    return f"{_text(parameter['description'])}<small>{_text(', '.join(details))}</small>"


def _response(response: Json) -> str:
    headers = ", ".join(_text(name) for name in response["headers"] if name not in POSITION)
    return f"{_content(response)}<small>{headers}</small>"


def _content(message: Json) -> str:
    """Render the description and body of a request or response. Error bodies are skipped."""
    html = _text(message.get("description", ""))
    for kind, content in message.get("content", {}).items():
        if kind == "application/json":
            html += f"<pre>{_shape(content['schema'])}</pre>"
        elif kind != "application/problem+json":
            html += f" <small>{_text(kind)}</small>"
    return html


# Examples.


def _curl(path: str, method: str, operation: Json) -> str:
    """Render a `curl` command that calls *operation*."""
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
        words.append(f"-d '{_example_body(body['schema'])}'" if is_json else "--data-binary hello")
    url = re.sub("{(.*?)}", lambda found: _example(found[1]), path)
    if required := [one["name"] for one in operation.get("parameters", ()) if one.get("required")]:
        url += "'?" + "&".join(f"{name}={_example(name)}" for name in required) + "'"
    return f'{_text(" ".join(words))} <span class="here">http://127.0.0.1:7201</span>{_text(url)}'


def _example_body(schema: Json) -> str:
    """Return an example request body for *schema*.

    If the schema has an example, use it. Otherwise build an object that has the required fields. If
    no field is required, include all fields. If a field's schema has an example, use that as the
    field's value.
    """
    schema = schema.get("oneOf", [schema])[0]
    if "examples" in schema:
        return json.dumps(schema["examples"][0])
    fields = schema["properties"]
    names = schema.get("required") or fields
    return json.dumps({name: fields[name].get("examples", [_example(name)])[0] for name in names})


def _example(name: str) -> str:
    return _EXAMPLES.get(name, name.upper())


# Schemas.


def _shape(schema: Json, indent: str = "") -> str:
    """Render *schema* to look like JSON, with each value replaced by its type."""
    if "discriminator" in schema:
        return f"\n{indent}".join(map(_one_line, schema["anyOf"]))
    if "properties" in schema:
        return _object(schema, indent)
    choices = schema.get("oneOf") or schema.get("anyOf", ())
    if any("properties" in one for one in choices):
        return f"\n{indent}or\n{indent}".join(_shape(one, indent) for one in choices)
    if "items" in schema:
        return f"[{_shape(schema['items'], indent)}, ...]"
    if isinstance(schema.get("additionalProperties"), dict):
        or_null = " or null" if "null" in schema["type"] else ""
        return f'{{"...": {_shape(schema["additionalProperties"], indent)}}}{or_null}'
    return _text(_kind(schema))


def _one_line(schema: Json) -> str:
    """Render one member of a tagged union on a single line, without its nested objects."""
    if "recursive" in schema:
        return _text(_kind(schema))
    fields = (
        _text(f'"{name}"{"" if name in schema["required"] else "?"}: {_kind(one)}')
        for name, one in schema["properties"].items()
    )
    return f"{{{', '.join(fields)}}}"


def _object(schema: Json, indent: str) -> str:
    deeper = f"{indent}  "
    lines = []
    *_, last = schema["properties"]
    for name, one in schema["properties"].items():
        end = "" if name == last else ","
        mark = "" if name in schema.get("required", ()) else "?"
        note = " ".join(one.get("description", "").split())
        comment = f"  <small># {_text(note)}</small>" if note else ""
        lines.append(f'{deeper}"{_text(name)}"{mark}: {_shape(one, deeper)}{end}{comment}\n')
    return f"{{\n{''.join(lines)}{indent}}}"


def _kind(schema: Json) -> str:
    """Return a short description of the type that *schema* allows."""
    if "recursive" in schema:
        return f"{{a nested {schema['recursive']} object, as above}}"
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
