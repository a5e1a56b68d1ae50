"""Draw a golden script, or one that a failed test printed, as a sequence diagram.

If the script violates an invariant, the diagram stops there, the violation is printed, and the exit
code is 1.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from huffleraft.scripts import Scenario, parse_script, play
from tests.verification.diagram import as_text, diagram_of
from tests.verification.diagram.svg import as_svg


def main() -> int:
    """Draw one script. Return 1 if it violates an invariant."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("script", type=Path, help="the script file")
    parser.add_argument("--svg", type=Path, help="write SVG to this file instead of text")
    arguments = parser.parse_args()
    script = arguments.script.read_text(encoding="utf-8")
    head = parse_script(script).head
    title = " ".join(line.lstrip("# ") for line in head.splitlines())
    story, broken = Scenario(), ""
    try:
        play(script, story)
    except AssertionError as error:
        broken = str(error)
    diagram = diagram_of(story.cluster, title)
    if arguments.svg:
        arguments.svg.write_text(as_svg(diagram), encoding="utf-8")
    else:
        sys.stdout.write(as_text(diagram))
    if broken:
        sys.stderr.write(f"\n{broken}\n")
    return 1 if broken else 0


if __name__ == "__main__":
    sys.exit(main())
