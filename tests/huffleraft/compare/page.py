"""Write the tables of docs/learn/compare-protocol.md from the protocol's schema."""

from pathlib import Path

from huffleraft.compare.protocol import schema

PAGE = Path(__file__).parents[3] / "docs/learn/compare-protocol.md"
MARK = "by `python -m tests.huffleraft.compare.page`. -->\n"

ALTERNATIVES = {
    "Request": "Start",
    "Event": "Received",
    "Effect": "Persist",
    "Message": "PreVoteRequest",
    "Outcome": "Committed",
    "Payload": "Command",
}
"""The name of each union, and its first member."""
CHOICES = {"Timer": "election", "Reason": "not-leader", "HaltCause": "storage-failed"}
"""The name of each enumeration, and its first value."""


def expected_page():
    definitions, groups = schema()["$defs"], {}

    def name_of(first, names):
        return next(name for name, member in names.items() if member == first)

    def kind(part):
        match part:
            case {"$ref": reference}:
                return reference.rpartition("/")[2]
            case {"anyOf": [present, _]}:
                return f"{kind(present)}?"
            case {"oneOf": choices} | {"enum": choices}:
                members = [one if "enum" in part else kind(one) for one in choices]
                name = name_of(members[0], ALTERNATIVES | CHOICES)
                groups[name] = members
                return name
            case {"items": item}:
                return f"[{kind(item)}]"
            case {"properties": {"key": key, "value": value}}:
                return f"({kind(key)}, {kind(value)})"
            case {"contentEncoding": _}:
                return "bytes"
        return {"integer": "int", "boolean": "bool", "string": "string"}[part["type"]]

    kind(definitions.pop("Request"))
    fields = {
        name: ", ".join(f"`{field}` {kind(part)}" for field, part in one["properties"].items())
        for name, one in definitions.items()
    }

    def table(title, heading, names):
        rows = [f"| `{name}` | {fields[name]} |" for name in names]
        return ["", f"## {title}", "", f"| {heading} | Fields |", "|--|--|", *rows]

    lines = []
    for name in ALTERNATIVES:
        lines += table(f"{name}: the alternatives", "`type`", groups[name])
    lines += ["", "The `payload` of a no-op is none."]
    listed = {member for name in ALTERNATIVES for member in groups[name]} - {"Configuration"}
    lines += table("Other objects", "Name", [name for name in fields if name not in listed])
    lines += ["", "## Enumerations", "", "| Name | Strings |", "|--|--|"]
    lines += [f"| `{name}` | {' '.join(f'`{one}`' for one in groups[name])} |" for name in CHOICES]
    return PAGE.read_text("utf-8").partition(MARK)[0] + MARK + "\n".join(lines) + "\n"


if __name__ == "__main__":
    PAGE.write_text(expected_page(), "utf-8")
