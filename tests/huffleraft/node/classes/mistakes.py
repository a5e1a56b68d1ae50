"""Build a replicated class around a few lines, in a module of its own."""

import sys
from itertools import count
from textwrap import indent
from types import ModuleType

HEADER = """
import bisect, copy, datetime as dt, functools, heapq, itertools, json, logging, math, os, random
import secrets, time, uuid, weakref
from collections import Counter, OrderedDict, defaultdict, deque
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime
from functools import cached_property
from random import choice, shuffle
from time import time as now
from typing import Any, ClassVar, Final
from uuid import uuid4
import msgspec
from huffleraft import At, Table, command, query
log = logging.getLogger("shop")
"""

_numbers = count()


def module_of(source):
    """Run `HEADER` and *source* as a new module."""
    module, text = ModuleType(f"shop_{next(_numbers)}"), HEADER + source
    sys.modules[module.__name__] = module
    exec(compile(text, module.__name__, "exec", dont_inherit=True), vars(module))
    return module


def with_body(template, body):
    """Return *template* with the method's *body* in place of its line `BODY`."""
    return template.replace("BODY", indent(body, " " * 8).lstrip())


def shop(template, body):
    """Return the class `Shop` of *template*, with the given *body*."""
    return module_of(with_body(template, body)).Shop


def cases(text):
    """Split *text* into bodies. A line that starts with a space or `|` continues the last one."""
    found = []
    for line in filter(None, text.splitlines()):
        if line[0] in " |":
            found[-1] += "\n" + line.removeprefix("|")
        else:
            found.append(line)
    return found
