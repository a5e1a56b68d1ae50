"""Make up the body of a request from its JSON Schema, with a marker in each free string."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, TypeAlias
from uuid import UUID

Schema: TypeAlias = Mapping[str, Any]

_DEPTH_MAX: Final = 8
"""A schema may refer to itself."""

_FORMATS: Final = {
    "email": "m{}@example.com",
    "uri": "https://example.com/{}",
    "url": "https://example.com/{}",
    "date": "2030-01-01",
    "date-time": "2030-01-01T12:00:00Z",
    "time": "12:00:00",
    "duration": "PT1S",
    "decimal": "1",
    "ipv4": "192.0.2.1",
}


def plain(schema: Schema | bool, depth: int = 0) -> Schema:
    """Return *schema* with its `allOf` merged, and the first choice that is not null taken."""
    if isinstance(schema, bool) or depth > _DEPTH_MAX:
        return {}
    choices = (plain(one, depth + 1) for one in schema.get("anyOf") or schema.get("oneOf") or ())
    chosen = next((one for one in choices if one.get("type") != "null"), None)
    parts = [plain(one, depth + 1) for one in schema.get("allOf", ())]
    merged = dict(schema)
    for part in filter(None, (*parts, chosen)):
        properties = {**part.get("properties", {}), **merged.get("properties", {})}
        required = [*part.get("required", ()), *merged.get("required", ())]
        merged = {
            **part,
            **merged,
            "properties": properties,
            "required": [*dict.fromkeys(required)],
        }
    if isinstance(kinds := merged.get("type"), list):
        merged["type"] = next((kind for kind in kinds if kind != "null"), None)
    return merged


@dataclass(frozen=True, slots=True)
class Maker:
    """Makes values for the object with *marker*. *ids* has an existing id for each resource.

    If it *has_all*, the body and the objects directly in it also get their optional fields, but
    not `id`.
    """

    marker: int
    ids: Mapping[str, str]
    has_all: bool = False

    def value(self, schema: Schema) -> Any:
        """Return a value of *schema*."""
        return self._value("", schema, 0)

    def body(self, schema: Schema) -> object:
        """Return the smallest value of *schema* that has the marker, if any has."""
        value, fields = self.value(schema), plain(schema).get("properties", {})
        # A server may assign the id itself, and so drop the marker.
        ids_last = sorted(fields.items(), key=lambda one: one[0].lower().endswith("id"))
        for name, field in ids_last if isinstance(value, dict) else ():
            if str(self.marker) not in repr(value) and not plain(field).get("readOnly"):
                extra = self._value(name, field, 1)
                value |= {name: extra} if str(self.marker) in repr(extra) else {}
        return value

    def _value(self, name: str, schema: Schema, depth: int) -> Any:
        schema = plain(schema)
        kind = schema.get("type") or ("object" if schema.get("properties") else "string")
        if "const" in schema or schema.get("enum"):
            return schema["const"] if "const" in schema else schema["enum"][0]
        if depth > _DEPTH_MAX:
            return None
        if kind == "object":
            fields = schema.get("properties", {})
            optional = [one for one in fields if self.has_all and depth < 2 and one != "id"]
            return {
                one: self._value(one, fields.get(one, {}), depth + 1)
                for one in (*schema.get("required", ()), *optional)
                if not plain(fields.get(one, {})).get("readOnly")
            }
        if kind == "array":
            item = self._value(name, schema.get("items", {}), depth + 1)
            return [item] * schema.get("minItems", 0)
        if (other := self._reference(name, schema)) is not None:
            return int(other) if kind == "integer" and other.isdecimal() else other
        if kind in {"integer", "number"}:
            return self._number(schema, is_own=depth == 1)
        return True if kind == "boolean" else self._string(name, schema)

    def _reference(self, name: str, schema: Schema) -> str | None:
        """Return an id for a field such as `author_id`, if there is a resource `authors`."""
        stem = re.sub(r"_id$|Id$", "", name).lower().removesuffix("y")
        if stem and (name.endswith(("_id", "Id")) or schema.get("type") == "integer"):
            for path, known in self.ids.items():
                if path.rstrip("/").rpartition("/")[2].lower().startswith(stem):
                    return known
        return None

    def _number(self, schema: Schema, *, is_own: bool) -> int:
        above, below = schema.get("exclusiveMinimum"), schema.get("exclusiveMaximum")
        least = schema.get("minimum", 1 if above is None else above + 1) + (above is True)
        most = schema.get("maximum", math.inf if below is None else below - 1)
        if is_own and least <= self.marker < most and "multipleOf" not in schema:
            return self.marker
        nearest: float = min(max(least, schema.get("multipleOf", 1)), most)
        return math.ceil(nearest)

    def _string(self, name: str, schema: Schema) -> str:
        kind = schema.get("format") or ("email" if "email" in name.lower() else "")
        if kind.startswith("uuid"):
            return str(UUID(f"{self.marker:a<32}", version=4))
        if "password" in name.lower():
            return "Made-up-4-a-test!"
        text = _FORMATS.get(kind, "m{}").format(self.marker).ljust(schema.get("minLength", 0), "x")
        examples = (*schema.get("examples", ()), schema.get("example"), schema.get("default"))
        for candidate in (text, text.upper(), str(self.marker), *examples, "1"):
            if isinstance(candidate, str) and _fits(candidate, schema):
                return candidate
        return text[: schema.get("maxLength")]


def _fits(text: str, schema: Schema) -> bool:
    try:
        matches = re.search(schema.get("pattern", ""), text) is not None
    except re.error:  # It may use syntax that only JavaScript has.
        matches = True
    return matches and len(text) <= schema.get("maxLength", math.inf)
