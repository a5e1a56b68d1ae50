"""Generate the source of two versions of a class, which keep a counter in some unusual place.

Both versions have the commands `add` and `look`, and the query `peek`. The second also has
`extend`, which changes a further attribute, table or field. All return `COUNTER FURTHER`.
"""

from dataclasses import dataclass
from textwrap import indent

IMPORTS = """
import attrs, pydantic
from decimal import Decimal
from typing import NamedTuple
from typing_extensions import TypedDict

class Opaque:
    def __init__(self):
        self.number = 0

class Careless(Opaque):
    def __eq__(self, other):
        return True
"""

RECORDS = {
    "dataclass": "@dataclass\nclass NAME:",
    "attrs": "@attrs.define(slots=False)\nclass NAME:",
    "struct": "class NAME(msgspec.Struct, dict=True):",
    "model": "class NAME(pydantic.BaseModel):",
    "typed dict": "class NAME(TypedDict, total=False):",
}
SETUP = {
    "dataclass": "def __post_init__(self):",
    "attrs": "def __attrs_post_init__(self):",
    "struct": "def __post_init__(self):",
    "model": "def model_post_init(self, _):",
}
CONTAINERS = [
    ("INNER", "VALUE", ""),
    ("list[INNER]", "[VALUE]", "[0]"),
    ("deque[INNER]", "deque([VALUE])", "[0]"),
    ("dict[str, INNER]", "{'k': VALUE}", "['k']"),
    ("INNER | None", "VALUE", ""),
]


@dataclass
class Cell:
    """How the innermost record, `cell`, holds the counter."""

    members: str
    add: str
    read: str
    is_stored: bool


CELLS = [
    Cell("", "cell.count += n", "cell.count", True),
    Cell(
        "@cached_property\ndef seen(self):\n    return self.count",
        "cell.count += n; vars(cell).pop('seen', None)",
        "cell.seen",
        True,
    ),
    Cell("SETUP\n    self._held = Opaque()", "cell.count += n", "cell.count", True),
    Cell("SETUP\n    self._held = Opaque()", "cell._held.number += n", "cell._held.number", False),
    Cell(
        "SETUP\n    self._held = Careless()", "cell._held.number += n", "cell._held.number", False
    ),
    Cell(
        "@cached_property\ndef seen(self):\n    return []",
        "cell.seen.append(n)",
        "sum(cell.seen)",
        False,
    ),
]


@dataclass
class Place:
    """Where the object holds the outermost record."""

    members: str
    root: str
    is_stored: bool = True
    may_be_refused: bool = False


TABLE = "rows: Table[ROOT]\n"
IN_TABLE = "(self.rows.setdefault('k', MAKE) if writes else self.rows.get('k') or MAKE)"
PLACES = [
    Place("root: ROOT = MAKE", "self.root"),
    Place("root: ROOT\ndef __init__(self):\n    self.root = MAKE", "self.root"),
    Place("root: ROOT = MAKE\nunused: Table[int]", "self.root"),
    Place(TABLE, IN_TABLE),
    Place(TABLE + "calls: int = 0", IN_TABLE),
    Place("roots = deque([MAKE])", "self.roots[0]", may_be_refused=True),
    Place("unused: Table[int]\nroots = [MAKE]", "self.roots[0]", may_be_refused=True),
    Place(
        "unused: Table[int]\n@cached_property\ndef root(self):\n    return MAKE", "self.root", False
    ),
]

CLASS = """
class Shop:
MEMBERS

    def _cells(self, writes=True):
        root = ROOT_VALUE
        return PATHS

    def _text(self, cells):
        cell = cells[-1]
        return f"{READ} {FURTHER}"

    @command
    def add(self, n: int, fails: bool, at: At = At.FILLED_IN) -> tuple[int, str]:
        cell = (cells := self._cells())[-1]
        ADD
        ON_WRITE
        if fails:
            raise ValueError(at.index)
        return at.index, self._text(cells)

    @command
    def look(self, at: At = At.FILLED_IN) -> tuple[int, str]:
        return at.index, LOOK

    @query
    def peek(self) -> str:
        return self._text(self._cells(writes=False))

    @command
    def echo(self, value: Sent) -> Sent:
        return value
"""
EXTEND = """
    @command
    def extend(self, n: int, at: At = At.FILLED_IN) -> tuple[int, str]:
        cells = self._cells()
        STATEMENT
        ON_WRITE
        return at.index, self._text(cells)
"""
CACHE = "@cached_property\ndef text(self):\n    return self._text(self._cells())"

SENT = [
    # The annotation, a value, and whether a call with it must succeed.
    ("Decimal", "Decimal('1.10')", True),
    ("set[int]", "{3, 1}", True),
    ("deque[date]", "deque([date(2020, 1, 2)])", True),
    ("float", "1.5", True),
    ("float", "2**60 + 1", False),
    ("Any", "Decimal('1.10')", False),
    ("Any", "{3, 1}", False),
    ("dict[str, Any]", "{'k': [1, 'a', None]}", True),
    ("dict[str, Any]", "{'k': date(2020, 1, 2)}", False),
]
SENT_IN_MODELS = [
    ("uuid.UUID | str", "uuid.UUID(int=5)", False),
    ("pydantic.Base64Bytes", "b'WkdGMFlRPT0='", False),
]


@dataclass
class Generated:
    sources: list[str]
    has_tables: list[bool]
    is_stored: bool
    """Whether all that the commands do can be stored, so that none may fail."""
    may_be_refused: bool
    may_be_sent: bool


def generate(random):
    kinds = [random.choice(list(RECORDS)) for _ in range(random.randrange(3))]
    kinds.append(random.choice(list(SETUP)))
    if "model" in kinds:  # pydantic does not decode msgspec's or attrs' records.
        inner = kinds.index("model")
        kinds[inner:] = [
            {"attrs": "dataclass", "struct": "model"}.get(it, it) for it in kinds[inner:]
        ]
    links = [random.choice(CONTAINERS) for _ in kinds[1:]]
    cell, place = random.choices(CELLS, [5, 3, 2, 1, 1, 1])[0], random.choice(PLACES + PLACES[:5])
    further = random.choice(["attribute", "table", "table", *range(len(kinds)), *range(len(kinds))])
    was_property, has_cache = (
        random.random() < 0.5,
        place.members == TABLE and random.random() < 0.7,
    )
    holder = random.choice([None, "dataclass", "model"])
    hint, value, may_be_sent = random.choice(SENT + SENT_IN_MODELS * 2 * (holder == "model"))
    if holder == "model" and hint == "float":  # The model has converted it already.
        may_be_sent = True
    sent = f"Sent = {hint}\nSENT = {value}\n"
    if holder is not None:
        head = RECORDS[holder].replace("NAME", "Sent")
        sent = f"{head}\n    value: {hint}\nSENT = Sent(value={value})\n"
    sources = [
        IMPORTS
        + sent
        + _records(kinds, links, cell, further, is_new, was_property)
        + _class(kinds, links, cell, place, further if is_new else None, has_cache)
        for is_new in (False, True)
    ]
    has_tables = ["Table[" in one for one in sources]
    is_stored = cell.is_stored and place.is_stored
    is_stored &= not (kinds[-1] == "attrs" and "seen" in cell.members)  # It has no underscore.
    return Generated(sources, has_tables, is_stored, place.may_be_refused, may_be_sent)


def _records(kinds, links, cell, further, is_new, was_property):
    text = ""
    for depth, kind in reversed(list(enumerate(kinds))):
        is_innermost = depth == len(links)
        if is_innermost:
            members = ["count: int", cell.members.replace("SETUP", SETUP[kind])]
            if kind == "model" and "_held" in cell.members:
                members.append("_held: Any = None")
        else:
            members = ["inner: " + links[depth][0].replace("INNER", f"Record{depth + 1}")]
        if depth == further and is_new:
            members.insert(1, "further: int" + " = 0" * (kind != "typed dict"))
        elif depth == further and was_property and kind != "typed dict":
            members.append("@property\ndef further(self):\n    return 0")
        head = RECORDS[kind].replace("NAME", f"Record{depth}")
        text += f"\n{head}\n" + indent("\n".join(members), "    ") + "\n"
    return text


def _class(kinds, links, cell, place, further, has_cache):
    make = f"Record{len(links)}(count=0)"
    for depth, link in reversed(list(enumerate(links))):
        make = f"Record{depth}(inner={link[1].replace('VALUE', make)})"
    paths = ["root"]
    for kind, link in zip(kinds, links, strict=False):
        paths.append(paths[-1] + ("['inner']" if kind == "typed dict" else ".inner") + link[2])
    members, read, write = [place.members, CACHE * has_cache], "0", ""
    if further == "attribute":
        members, read, write = (
            [place.members, "further: int = 0"],
            "self.further",
            "self.further += n",
        )
        has_cache = False  # Beside attributes, a cache would be one of them.
    elif further == "table":
        members.append("further: Table[int]")
        read = "self.further.get('k', 0)"
        write = f"self.further['k'] = {read} + n"
    elif further is not None and kinds[further] == "typed dict":
        read = f"cells[{further}].get('further', 0)"
        write = f"cells[{further}]['further'] = {read} + n"
    elif further is not None:
        read = f"cells[{further}].further"
        write = f"{read} += n"
    text = CLASS + (EXTEND if write else "")
    for mark, part in {
        "MEMBERS": indent("\n".join(members), "    "),
        "ROOT_VALUE": place.root,
        "ROOT": "Record0",
        "MAKE": make,
        "PATHS": f"[{', '.join(paths)}]",
        "READ": cell.read,
        "FURTHER": read,
        "ADD": cell.add,
        "STATEMENT": write,
        "ON_WRITE": "vars(self).pop('text', None)",
        "LOOK": "self.text" if has_cache else "self._text(self._cells())",
    }.items():
        text = text.replace(mark, part)
    return text
