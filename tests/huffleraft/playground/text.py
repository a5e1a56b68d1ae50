"""Shows a script's frames in a terminal: `python -m tests.huffleraft.playground.text FILE`."""

from __future__ import annotations

import argparse
import json
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from huffleraft.playground import api, stories
from huffleraft.playground.frames import Json
from huffleraft.scripts import ScriptError, parse_script


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the frames. The exit code is 1 if a line is impossible, and 2 for bad arguments."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.huffleraft.playground.text",
        description="Print each step of a script with its explanation and the damage that it does.",
    )
    parser.add_argument("file", help="a golden script, or the id of a story")
    parser.add_argument("--bug", help="the id of a bug, or none (default: the script's own bug)")
    parser.add_argument("--logs", action="store_true", help="print every server after each step")
    parser.add_argument("--auto", type=int, metavar="N", help="let the clock add N steps")
    options = parser.parse_args(arguments)
    path = next(stories.FOLDER.rglob(f"{Path(options.file).name}.txt"), Path(options.file))
    try:
        script = parse_script(path.read_text("utf-8"))
    except (OSError, ValueError, ScriptError) as error:
        parser.error(f"cannot read {options.file}: {error}")
    own = re.search(r"^# Bug: (\S+)", script.head, re.MULTILINE)
    bug = options.bug or (own and own[1])
    lines = [*script.head.splitlines(), "", *script.lines]
    request = {"op": "run", "script": lines, "bug": None if bug == "none" else bug}
    response = json.loads(api.handle(json.dumps(request)))
    frames = response.get("frames", [])
    if options.auto and not response["error"]:
        response = json.loads(
            api.handle(json.dumps(request | {"op": "auto", "count": options.auto}))
        )
        frames += response.get("frames", [])
    sys.stdout.writelines(f"{line}\n" for line in render(frames, logs=options.logs))
    if error_at := response["error"]:
        where = (
            f"`{lines[error_at['line'] - 1]}`: "
            if 0 < (error_at["line"] or 0) <= len(lines)
            else ""
        )
        sys.stderr.write(f"error: {where}{error_at['message']}\n")
    return int(bool(response["error"]))


def render(frames: Sequence[Json], *, logs: bool = False) -> Iterator[str]:
    """Yield the lines for *frames*. Each violation and damage is shown once, where it begins."""
    seen = set[str]()
    for number, frame in enumerate(frames):
        if frame["caption"]:
            yield f"     # {frame['caption']}"
        yield f"{number:4} {frame['command']:24} {frame['sentence']}"
        lit = [lamp for lamp in frame["invariants"] if not lamp["holds"]]
        notes = [f"VIOLATED {lamp['name']}: {lamp['detail']}" for lamp in lit]
        notes += [f"DAMAGE {sentence}" for sentence in frame["damage"]]
        notes += ["A COMMITTED ENTRY IS LOST"] * frame["lost_committed"]
        yield from (f"     ! {note}" for note in notes if note not in seen)
        seen.update(notes)
        if logs or number == len(frames) - 1:
            yield from (f"     | {_server(server)}" for server in frame["servers"])


def _server(server: Json) -> str:
    log = " ".join(f"{e['index']}:{e['term']}{'' if e['durable'] else '*'}" for e in server["log"])
    role = server["role"] if server["up"] else "down"
    return f"{server['id']} t{server['term']} {role:13} commit {server['commit']}  log {log}"


if __name__ == "__main__":
    sys.exit(main())
