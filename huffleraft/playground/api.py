"""The playground's engine: one function from a JSON request to a JSON response.

A request has an ``op``. All operations except ``catalog`` also take a ``script``, which is a list
of lines, and optionally the id of a ``bug``. The lines may be those of a whole golden script. If
they are a story, or have branched from one, ``story`` is its id.

- ``catalog`` returns the ``version``, the ``bugs``, the ``stories``, the book's ``chapters`` and
  the ``limits``.
- ``run`` returns the script's ``frames``, starting at the index ``from``. It stops at the first
  line that is impossible, and reports that line's number, counted from 1, in ``error``.
  ``is_story`` is true if the script has exactly the commands and captions of its story.
  ``comment`` is the opening comment of any other script.
- ``auto`` lets the clock continue the script, and returns at most ``count`` new ``frames``.
- ``code`` returns the ``functions`` of the core that ran in the given ``frame``.
- ``export`` returns the script and its output as the ``text`` of a golden script.

Each frame has one primitive command, and the commands of the frames up to any frame reproduce that
frame. A bad request gets ``{"error": {"line": null, "message": ...}}``.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import asdict

from huffleraft.playground import bugs, clock, limits, stories
from huffleraft.playground.code_view import functions
from huffleraft.playground.export import golden_script
from huffleraft.playground.frames import Json, frame
from huffleraft.playground.run import Cache, Run
from huffleraft.playground.script import Script
from huffleraft.scripts.scenario import ScriptError
from huffleraft.version import __version__

_cache = Cache()
"""Used only inside `bugs.switched_on`, whose lock therefore also protects it."""

_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class _RequestError(Exception):
    """A request cannot be served. ``line`` is the line of its script that is at fault, if any."""

    def __init__(self, message: str, line: int | None = None) -> None:
        super().__init__(message)
        self.json = {"line": line, "message": message}


def handle(request: str) -> str:
    """Return the response to *request*. Equal requests get equal responses."""
    try:
        fields = _parse(request)
        operation = fields.get("op")
        if operation == "catalog":
            return _encode(_catalog())
        if not isinstance(operation, str) or operation not in _OPERATIONS:
            raise _RequestError(f"'op' must be one of catalog, {', '.join(_OPERATIONS)}")  # noqa: TRY301
        return _OPERATIONS[operation](fields, _script(fields), _bug(fields))
    except _RequestError as error:
        return _encode({"error": error.json})


# Reading a request.


def _parse(request: str) -> Json:
    if len(request) > limits.MAX_REQUEST:
        raise _RequestError(f"a request may have at most {limits.MAX_REQUEST} characters")
    try:
        fields = json.loads(request)
    except (ValueError, RecursionError):
        raise _RequestError("the request is not valid JSON") from None
    if not isinstance(fields, dict):
        raise _RequestError("the request must be a JSON object")
    return fields


def _script(fields: Json) -> Script:
    script = fields.get("script")
    if not isinstance(script, list) or not set(map(type, script)) <= {str}:
        raise _RequestError("'script' must be a list of lines")
    if len(script) > limits.MAX_LINES:
        raise _RequestError(f"a script may have at most {limits.MAX_LINES} lines")
    found = Script.read(script, _story(fields))
    if all(line.lstrip()[:1] in ("", "#") for line in found.lines):
        raise _RequestError("the script has no command; begin with: cluster n1 n2 n3")
    return found


def _story(fields: Json) -> stories.Story | None:
    name = fields.get("story")
    if name is None:
        return None
    if not isinstance(name, str) or name not in stories.load():
        raise _RequestError(f"there is no story {str(name)[:60]!r}")
    return stories.load()[name]


def _bug(fields: Json) -> str | None:
    bug = fields.get("bug")
    if bug is None or (isinstance(bug, str) and bug in bugs.BUGS):
        return bug
    raise _RequestError(f"there is no bug {str(bug)[:60]!r}; the bugs are {', '.join(bugs.BUGS)}")


def _number(fields: Json, name: str, default: int | None, lowest: int, highest: int) -> int:
    number = fields.get(name, default)
    if type(number) is not int or not lowest <= number <= highest:
        raise _RequestError(f"{name!r} must be a whole number from {lowest} to {highest}")
    return number


# The operations.


def _catalog() -> Json:
    return {
        "version": __version__,
        "bugs": [{"id": b.id, "title": b.title, "summary": b.summary} for b in bugs.BUGS.values()],
        "stories": [asdict(story) for story in stories.load().values()],
        "chapters": stories.chapters(),
        "limits": {
            "frames": limits.MAX_FRAMES,
            "lines": limits.MAX_LINES,
            "servers": limits.MAX_SERVERS,
            "entries": limits.MAX_INDEX,
            "auto": limits.MAX_AUTO,
        },
    }


def _run(fields: Json, script: Script, bug: str | None) -> str:
    first = _number(fields, "from", 0, 0, limits.MAX_FRAMES)

    def frames() -> Iterator[Json]:
        run = _cache.resume(script.lines, bug, first)
        for _ in _play(run, script.lines):
            if run.frames > first:
                yield _frame(run, script)

    with bugs.switched_on(bug):
        return _respond(frames(), is_story=script.is_story, comment=script.comment)


def _frame(run: Run, script: Script) -> Json:
    told = {"setup": script.is_setup(run), "caption": script.caption(run), "line": run.lines + 1}
    return frame(run) | told | script.outcome(run)


def _auto(fields: Json, script: Script, bug: str | None) -> str:
    count = _number(fields, "count", 1, 1, limits.MAX_AUTO)

    def frames() -> Iterator[Json]:
        run, lines = _cache.resume(script.lines, bug, limits.MAX_FRAMES), list(script.lines)
        for _ in _play(run, lines):
            pass
        for _ in range(count):
            command = clock.next_command(run.cluster)
            if command is None:
                return
            _cache.extend(lines, command)
            lines.append(command)
            for _ in _play(run, lines):
                yield _frame(run, script)

    with bugs.switched_on(bug):
        return _respond(frames())


def _code(fields: Json, script: Script, bug: str | None) -> str:
    index = _number(fields, "frame", None, 0, limits.MAX_FRAMES - 1)
    with bugs.switched_on(bug):
        run = _cache.resume(script.lines, bug, index + 1)
        if run.frames <= index and all(run.frames <= index for _ in _play(run, script.lines)):
            raise _RequestError(f"there is no frame {index}; the last frame is {run.frames - 1}")
    return _encode({"functions": functions(run)})


def _export(_fields: Json, script: Script, _bug: str | None) -> str:
    try:
        return _encode({"text": golden_script(script)})
    except ScriptError as error:
        raise _RequestError(f"the run cannot be saved: {error}") from None


_OPERATIONS: dict[str, Callable[[Json, Script, str | None], str]] = {
    "run": _run,
    "auto": _auto,
    "code": _code,
    "export": _export,
}


def _play(run: Run, script: list[str]) -> Iterator[None]:
    """Execute the lines of *script* that *run* has not seen yet, and yield after each frame."""
    while run.lines < len(script):
        try:
            yield from run.play(script[run.lines])
        except ScriptError as error:
            raise _RequestError(str(error), run.lines + 1) from None
        _cache.keep(run, last=run.lines == len(script))


def _respond(frames: Iterator[Json], **more: bool | str | None) -> str:
    """Encode *frames* up to the first error. Each is encoded at once, which saves memory."""
    encoded, size, error = [], 0, None
    try:
        for one in frames:
            encoded.append(_encode(one))
            size += len(encoded[-1])
            if size > limits.MAX_RESPONSE:
                error = {"line": one["line"], "message": "the run is too large to load any further"}
                break
    except _RequestError as stopped:
        error = stopped.json
    rest = _encode({"error": error, **more}).removeprefix("{")
    return f'{{"frames":[{",".join(encoded)}],{rest}'
