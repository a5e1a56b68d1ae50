"""What the functions of Python's library do. Their source is never read."""

from __future__ import annotations

import random
from collections import Counter, OrderedDict, defaultdict, deque
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any, Final


def _names(text: str) -> frozenset[str]:
    return frozenset(text.split())


_SOURCES: Final = _names("""
    time.time time.time_ns time.monotonic time.monotonic_ns time.perf_counter time.perf_counter_ns
    time.process_time time.process_time_ns time.thread_time time.thread_time_ns time.clock_gettime
    time.clock_gettime_ns os.times os.urandom os.getrandom ssl.RAND_bytes random.SystemRandom
    uuid.uuid1 uuid.uuid4 uuid.uuid6 uuid.uuid7 secrets.token_bytes secrets.token_hex
    secrets.token_urlsafe secrets.randbelow tempfile.mktemp tempfile.mkdtemp
""")
_SOURCES_WITHOUT_ARGUMENT: Final = {
    **dict.fromkeys(_names("time.gmtime time.localtime time.ctime time.asctime"), 0),
    **dict.fromkeys(_names("random.Random uuid.uuid8 numpy.default_rng numpy.RandomState"), 0),
    "time.strftime": 1,
}
"""The functions that use the clock or a random seed if they get at most so many arguments."""
_PRESENT: Final = _names("now utcnow today")
"""A library's function with one of these names reads the clock, as those of `datetime` do."""

MUTATORS: Final = _names("""
    append appendleft extend extendleft insert add update setdefault subtract remove discard pop
    popleft popitem clear sort reverse rotate move_to_end difference_update intersection_update
    symmetric_difference_update __setitem__ __delitem__
""")
"""The methods that change a container."""
APPENDERS: Final = _names("append appendleft insert extend extendleft")
SET_MAKERS: Final = _names("union intersection difference symmetric_difference")
ARGUMENT_MUTATORS: Final = _names("""
    heappush heappop heapify heapreplace heappushpop insort insort_left insort_right shuffle
    setitem delitem
""")
"""The functions that change their first argument."""

SORTERS: Final = _names("sorted nsmallest nlargest")
COPIERS: Final = _names("""
    list tuple deque iter reversed filter filterfalse chain set frozenset dict OrderedDict
    defaultdict Counter
""")
"""The functions whose result has the items of their arguments."""
ORDER_USERS: Final = _names("""
    next str repr format join dumps enumerate zip zip_longest islice batched pairwise groupby cycle
    choice choices sample
""")
"""The functions that give another result for the same items in another order."""

BUILT_IN_METHODS: Final = frozenset(
    name
    for kind in (str, bytes, int, float, list, set, dict, deque, Counter, OrderedDict, defaultdict)
    for name in dir(kind)
) | {name for kind in (date, datetime, timedelta, Decimal) for name in dir(kind)}


def name_of_source(function: Any, arguments: int) -> str | None:
    """Return the name of *function* if a call with so many *arguments* differs between nodes."""
    owner, name = getattr(function, "__self__", None), getattr(function, "__name__", "")
    if isinstance(owner, random.Random) or type(owner).__module__.startswith("numpy.random"):
        return f"random.{name}"
    if name in _PRESENT:
        return f"{owner.__name__}.{name}" if isinstance(owner, type) else name
    package = str(getattr(function, "__module__", "")).partition(".")[0].lstrip("_")
    dotted = f"{'os' if package in ('posix', 'nt') else package}.{name}"
    is_source = dotted in _SOURCES or arguments <= _SOURCES_WITHOUT_ARGUMENT.get(dotted, -1)
    return dotted if is_source else None
