"""Draws one frame of a story as SVG, for readers who cannot run the figure's player.

The symbols and colours are the playground's. A still has its own background, so it is legible even
if the page and the browser disagree about dark mode.
"""

from __future__ import annotations

import cmath
import re
from collections.abc import Iterator
from functools import cache
from itertools import combinations
from typing import Final
from xml.etree import ElementTree as ET

from docs.site.paths import ROOT
from huffleraft.playground.frames import Json
from jepsen_lite.report.markup import Element, el, svg

_MARGIN: Final = 16
_RING: Final = 250  # the width of the ring of servers
_OWNER: Final = 138  # the width of the name and role before a log
_COLUMN: Final = 46
_ROW: Final = 42
_LINE: Final = 18
_LETTER: Final = 7  # a generous width for a letter of a note

_STYLE: Final = """
text{font:13px system-ui,'Liberation Sans',sans-serif;fill:var(--ink)}
.card{fill:var(--surface);stroke:var(--line)}
.bold{font-weight:700}.small{font-size:11px}.muted{fill:var(--muted)}
.danger{fill:var(--danger)}.good{fill:var(--good)}
.wire{stroke:var(--line);stroke-width:1.5}
.cut{stroke:var(--danger);stroke-width:1.8;fill:none}
.shape{fill:var(--pale);stroke:var(--strong);stroke-width:1.3}
.strong .shape{fill:var(--strong)}.strong text{fill:var(--surface)}
.hollow .shape{fill:var(--surface)}.dashed .shape{stroke-dasharray:4 3}
.mark{fill:none;stroke:var(--strong);stroke-width:2}
"""
_DROP: Final = "M14 0L6 6.7A9 9 0 1 1 6 -6.7Z"
_CROWN: Final = "M-8 -24l-2 -9l6 4l4 -6l4 6l6 -4l-2 9Z"
_HEART: Final = "M0 4.6C-8 -1 -3.6 -7 0 -2.6C3.6 -7 8 -1 0 4.6Z"
_TICK: Final = "M-4.5 0.3L-1.3 3.5L4.5 -3.5"
_CROSS: Final = "M-4 -4L4 4M4 -4L-4 4"


def still(frame: Json, label: str, *, bug: bool | None, lost: list[str], logs_only: bool) -> str:
    """Return the drawing of *frame*.

    *bug* is whether the story's bug is on, if it has one. *lost* names the committed entries that
    have been lost or contradicted.
    """
    servers = frame["servers"]
    left = _MARGIN if logs_only else _RING + _MARGIN
    top = _MARGIN if bug is None else _MARGIN + _LINE
    body = max(len(servers) * _ROW, 0 if logs_only else 180 if len(servers) <= 3 else 236)
    first_row = top + (body - len(servers) * _ROW) // 2
    notes = [(note, "") for note in _notes(frame)]
    if lost:
        notes.append((f"Committed, but lost or contradicted: {' '.join(lost)}", "bold danger"))
    width = _MARGIN + max(
        left + _OWNER + _COLUMN * max(4, *map(_last_index, servers)),
        _MARGIN + _LETTER * max((len(note) for note, _ in notes), default=0),
    )
    height = top + body + _LINE * len(notes) + _MARGIN

    shapes = [el("rect", x=0.5, y=0.5, width=width - 1, height=height - 1, rx=10, class_="card")]
    if bug is not None:
        state, look = ("The bug is on", "danger") if bug else ("The bug is off", "good")
        shapes.append(_text(state, width - _MARGIN, 24, f"bold {look}", anchor="end"))
    if not logs_only:
        shapes += _ring(frame, complex(_RING / 2 + 4, top + body / 2 + 4))
    for row, server in enumerate(servers):
        shapes.append(_group(complex(left, first_row + row * _ROW), "", *_log(server)))
    for row, (note, look) in enumerate(notes, 1):
        shapes.append(_text(note, _MARGIN, top + body + row * _LINE, look, anchor="start"))

    root = svg(width, height, el("style", _colours() + _STYLE), *shapes, label=label)
    root.attrib |= {"xmlns": "http://www.w3.org/2000/svg", "width": str(width)}
    for child in root:
        child.tail = "\n"
    return ET.tostring(root, encoding="unicode") + "\n"


@cache
def _colours() -> str:
    """Return the playground's colours as CSS that does not need ``light-dark()``."""
    css = (ROOT / "huffleraft/playground/static/views.css").read_text("utf-8")
    shared = re.findall(r"--raft-((?:surface|ink|muted|line|danger|good): .*)", css)
    terms = re.findall(r"^\.term-\d .*", css, re.MULTILINE)
    both = "".join([":root{", *(f"--{one}" for one in shared), "}", *terms]).replace(" ", "")
    light, dark = (re.sub(r"light-dark\((#\w+),(#\w+)\)", one, both) for one in (r"\1", r"\2"))
    return f"{light}\n@media (prefers-color-scheme:dark){{{dark}}}"


def _ring(frame: Json, centre: complex) -> Iterator[Element]:
    """Draw the servers, their links, and the next message that can arrive over each link."""
    servers = frame["servers"]
    radius, centre = {3: (76, centre + 22j), 4: (84, centre)}.get(len(servers), (92, centre + 6j))
    places = {
        server["id"]: centre + cmath.rect(radius, cmath.tau * (number / len(servers) - 0.25))
        for number, server in enumerate(servers)
    }
    for one, other in combinations(places, 2):
        cuts = [link for link in ([one, other], [other, one]) if link in frame["cuts"]]
        source, to = cuts[0] if cuts else (one, other)
        yield from _link(places[source], places[to], len(cuts))
    running = {server["id"] for server in servers if server["up"]}
    for message in frame["messages"]:
        source, to = message["from"], message["to"]
        if message["place"] == 1 and to in running and [source, to] not in frame["cuts"]:
            yield _message(message, places[source], places[to])
    for server in servers:
        yield _server(server, places[server["id"]])


def _link(source: complex, to: complex, cuts: int) -> Iterator[Element]:
    path = f"M{_point(source)}L{_point(to)}"
    if not cuts:
        yield el("path", d=path, class_="wire")
        return
    yield el("path", d=path, class_="cut", stroke_dasharray="2 6" if cuts == 2 else "7 5")
    mark = _CROSS if cuts == 2 else "M-6 0H3M-1 -4L3 0L-1 4M6 -6V6"
    turn = _rotation(to - source) if cuts == 1 else "rotate(0)"
    disc = el("circle", r=9, fill="var(--surface)")
    yield _group((source + to) / 2, "", disc, el("path", d=mark, class_="cut", transform=turn))


def _message(message: Json, source: complex, to: complex) -> Element:
    direction = (to - source) / abs(to - source)
    if message["ok"] is not None:
        glyph = el("path", d=_TICK if message["ok"] else _CROSS, class_="mark")
    elif message["kind"] == "heartbeat":
        glyph = el("path", d=_HEART, fill="var(--surface)")
    else:
        glyph = _text(message["kind"][0].upper(), 0, 4, "bold small")
    look = f"{_term(message['term'])} {'hollow' if message['reply'] else 'strong'}"
    drop = el("path", d=_DROP, class_="shape", transform=_rotation(direction))
    distance = 38 if abs(to - source) < 125 else 46  # clear of the crown, if there is room
    return _group(source + direction * complex(distance, 9), look, drop, glyph)


def _server(server: Json, place: complex) -> Element:
    leads = server["up"] and server["role"] == "leader"
    if not server["up"]:
        look = "term-0 hollow dashed"
    else:
        fill = "strong" if leads else "" if server["member"] == "voter" else "hollow"
        look = f"{_term(server['term'])} {fill}"
    name = _text(server["id"], 0, -1, "bold")
    if not server["up"]:
        name.set("text-decoration", "line-through")
    crown = el("path", d=_CROWN, class_="shape") if leads else None
    term = _text(f"t{server['term']}", 0, 12, "small")
    return _group(place, look, el("circle", r=21, class_="shape"), crown, name, term)


def _log(server: Json) -> Iterator[Element]:
    """Draw the name of a server, its role and its entries."""
    yield _text(f"{server['id']} {_role(server)}", 0, 17, "bold", anchor="start")
    vote = f", voted {server['voted_for']}" if server["voted_for"] else ""
    yield _text(f"term {server['term']}{vote}", 0, 32, "small muted", anchor="start")
    log, snapshot = server["log"], server["snapshot"]
    if discarded := (log[0]["index"] - 1 if log else _last_index(server)):
        name = f"≤ {snapshot['index']}:{snapshot['term']}"
        yield _box(1, discarded, name, "snapshot", "term-0", corner=4)
    for entry in log:
        look = _term(entry["term"]) + " strong" * entry["committed"]
        look += "" if entry["durable"] else " dashed" if entry["committed"] else " dashed hollow"
        label, corner = ("config", 14) if entry["kind"] == "config" else (entry["label"], 4)
        index = entry["index"]
        yield _box(index, index, f"{index}:{entry['term']}", label, look, corner=corner)


def _box(first: int, last: int, name: str, label: str, look: str, *, corner: int) -> Element:
    width = (last - first + 1) * _COLUMN - 4
    return _group(
        complex(_OWNER + (first - 1) * _COLUMN, 3),
        look,
        el("rect", width=width, height=35, rx=corner, class_="shape"),
        _text(name, width // 2, 15, "bold"),
        _text(label, width // 2, 28, "small"),
    )


def _notes(frame: Json) -> Iterator[str]:
    """Yield what the shapes do not show: differing voters, writes in flight and requests."""
    users: dict[str, list[str]] = {}
    for server in frame["servers"]:
        voters, old = (" ".join(server["config"][key] or ()) for key in ("voters", "old_voters"))
        if voters:
            text = f"old {old}, and new {voters} (joint)" if old else voters
            users.setdefault(text, []).append(server["id"])
    if len(users) > 1 or any("joint" in text for text in users):
        yield from (f"Voters according to {' '.join(ids)}: {text}" for text, ids in users.items())
    for server in frame["servers"]:
        for write in server["writes"]:
            held = "".join(f", then sends {one['text']} to {one['to']}" for one in write["waiting"])
            yield f"{server['id']} is writing {write['text']}{held}"
    for request in frame["requests"]:
        yield f"Client of {request['server']}: {request['label']} → {request['text']}"


def _role(server: Json) -> str:
    if not server["up"]:
        return "halted" if server["halted"] else "down"
    if server["role"] != "follower":
        return str(server["role"])
    return {"voter": "follower", "learner": "learner", "none": "not a member"}[server["member"]]


def _last_index(server: Json) -> int:
    last = server["log"][-1] if server["log"] else server["snapshot"]
    return int(last["index"]) if last else 0


def _term(term: int) -> str:
    return f"term-{(term - 1) % 6 + 1 if term else 0}"


def _text(text: str, x: int, y: int, look: str = "", *, anchor: str = "middle") -> Element:
    return el("text", text, x=x, y=y, text_anchor=anchor, **({"class": look} if look else {}))


def _group(place: complex, look: str, *children: Element | None) -> Element:
    return el("g", *children, transform=f"translate({_point(place)})", class_=look.strip())


def _point(place: complex) -> str:
    # Rounding twice keeps the last digit of a sine, which varies between machines, out of the file.
    return f"{round(round(place.real, 6))} {round(round(place.imag, 6))}"


def _rotation(direction: complex) -> str:
    return f"rotate({round(cmath.phase(direction) / cmath.tau * 360) % 360})"
