"""Find the lines in which a program said why it exited. A stack trace often buries them."""

from __future__ import annotations

import re
from typing import Final

_FORMS: Final = tuple(
    re.compile(form, re.MULTILINE)
    for form in (
        # Python names the exception after the stack.
        rb'^[ |]+File "[^"\n]*", line \d+.*\n(?:.*\n){0,8}?(?: +\| )?([A-Za-z_][\w.]*(?:: .*)?)$',
        # Go, glog and klog
        rb"^((?:panic|fatal error): .*|F\d{4,8} [\d:.]+ .*)",
        rb"^([^\s\[].*)\n+goroutine \d+ .*\[running",
        # Rust has the message in a line of its own.
        rb"^(thread '.*panicked at .*)(?:(?<=:)\n(.+))?",
        # Java and JavaScript. A message may have several lines, and the last cause is the root.
        (
            rb"^(?=\S)(?=.*(?:Exception|Error))(?!Caused by: )(.*)\n(?:(?!Caused by: )\S.*\n){0,3}?"
            rb"[ \t]+at .*(?:\n[ \t].*|\n(Caused by: .*))*"
        ),
        # An exit without a stack
        rb"^(?=\S)((?:Fatal|Error:|error:).*|.*(?:\b(?:FATAL|PANIC)\b|level\W+(?:fatal|panic)).*)",
    )
)


def cause_in(log: bytes) -> list[tuple[int, int]]:
    """Return the start and the end of each line of the last cause in *log*, if it has one."""
    causes = (found for form in _FORMS for found in form.finditer(log))
    if (last := max(causes, key=lambda found: found.end(), default=None)) is None:
        return []
    return [last.span(group) for group, text in enumerate(last.groups(), 1) if text]
