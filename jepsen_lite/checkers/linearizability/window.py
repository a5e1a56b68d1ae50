"""Select subsets of a history that, if not linearizable, prove that the whole history is not.

An arbitrary subset proves nothing: if a write is left out, a read of its value becomes illegal even
in a correct history. So this module selects *closed* subsets. Whenever a closed subset contains a
call that observed a value, it also contains every call that could have written that value.

Take a linearization of the whole history, and drop the calls outside a closed subset. The result is
a linearization of the subset, because each observed value still comes from the same write, or is
the initial value. So if a closed subset is not linearizable, the whole history is not linearizable
either.

Let Z be a call that observed a value. A write W is ruled out as the source of that value in three
cases:

- W was invoked after Z returned.
- W was definitely overwritten. That is, the subset contains a write Y that was invoked after W
  returned, and that returned before Z was invoked.
- W writes a value other than the one that Z observed.

The third case does not apply to a failed cas that did not report the register's value. Such a cas
may have observed any value except its `old`.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate

from jepsen_lite.checkers.linearizability.calls import Call
from jepsen_lite.history.models import Action, Cas, Delete, Mismatch, Read, Write, changes
from jepsen_lite.support.values import Observed, Value

_END = float("inf")


class Windows:
    """Computes closed subsets of the calls on one key, as defined in the module docstring.

    Setup takes linear time, apart from sorting.
    """

    def __init__(self, calls: Sequence[Call]) -> None:
        self.calls = calls
        self.by_return = sorted(
            (at for at, call in enumerate(calls) if call.returned is not None), key=self._end
        )
        self._changers = [at for at, call in enumerate(calls) if changes(call.action)]
        self._makers: dict[Value, list[int]] = {}
        for at in self._changers:
            self._makers.setdefault(_makes(calls[at].action), []).append(at)
        self._fresh = _Latest(
            (self._end(at), calls[at].invoked, at)
            for at in self._changers
            if isinstance(calls[at].action, Write | Delete)
        )

    def around(self, call: int, size: int) -> frozenset[int]:
        """Return a closed subset of the calls that returned at about the same time as *call*.

        The subset includes *call*, which must be definite. It also includes the *size* calls that
        returned just before it, and the `size // 4` calls that returned just after it.
        """
        place = self.by_return.index(call)
        return self.closed(
            self.by_return[max(0, place - size) : place + size // 4 + 1], anchored=True
        )

    def closed(self, seeds: Iterable[int], *, anchored: bool = False) -> frozenset[int]:
        """Return the smallest closed subset that contains *seeds*, which are indexes of calls.

        If *anchored* is true, each read or cas Z gets one extra write W in the subset. W is a write
        that returned before Z was invoked. W overwrites all older values, so the subset does not
        need the writes that returned before W was invoked.
        """
        part = set(seeds)
        while True:
            if anchored:
                part |= {self._fresh.before(self._begin(at)) for at in part if self._saw(at)} - {-1}
            latest = _Latest(
                (self._end(at), self._begin(at), self._begin(at))
                for at in part
                if changes(self.calls[at].action)
            )
            missing = {maker for at in part for maker in self._makers_of(at, latest)} - part
            if not missing:
                return frozenset(part)
            part |= missing

    def with_writers(self, part: frozenset[int], size_max: int) -> frozenset[int]:
        """Return *part*, extended with a write for each value that its calls observed.

        Shrinking can drop the only write of a value if that write was definitely overwritten. But a
        person who reads the counterexample expects to see where the value came from, so this method
        adds the write back. That never makes the subset linearizable. The method stops adding
        writes if the result would exceed *size_max* calls.
        """
        while True:
            made = {_makes(self.calls[at].action) for at in part if changes(self.calls[at].action)}
            writers = {
                makers[0]
                for at in part
                for value in _seen(self.calls[at].action)
                if value not in made and (makers := self._makers.get(value))
            }
            larger = self.closed(part | writers)
            if len(larger) == len(part) or len(larger) > size_max:
                return part
            part = larger

    def _makers_of(self, at: int, latest: "_Latest") -> list[int]:
        """Return the calls that could have written the value observed by call *at*."""
        action = self.calls[at].action
        makers = [maker for value in _seen(action) for maker in self._makers.get(value, ())]
        if isinstance(action, Mismatch) and action.observed is None:
            makers = self._changers
        overwritten, end = latest.before(self._begin(at)), self._end(at)
        return [
            maker
            for maker in makers
            if self._begin(maker) < end and self._end(maker) >= overwritten and maker != at
        ]

    def _saw(self, at: int) -> bool:
        return isinstance(self.calls[at].action, Read | Cas | Mismatch)

    def _begin(self, at: int) -> int:
        return self.calls[at].invoked

    def _end(self, at: int) -> float:
        end = self.calls[at].returned
        return _END if end is None else end


class _Latest:
    """An index for finding the most recently invoked write that returned before a given time."""

    def __init__(self, changers: Iterable[tuple[float, int, int]]) -> None:
        """Build the index from *changers*, a (return time, invocation time, tag) for each write.

        A tag is any number that the caller chooses. `before` returns the tag of the write it finds.
        """
        known = sorted(changer for changer in changers if changer[0] < _END)
        self._ends = [end for end, _, _ in known]
        self._answers = [
            answer for _, answer in accumulate(((begin, answer) for _, begin, answer in known), max)
        ]

    def before(self, moment: int) -> int:
        """Find the most recently invoked write that returned before *moment*, and return its tag.

        Return -1 if there is no such write.
        """
        place = bisect_left(self._ends, moment)
        return self._answers[place - 1] if place else -1


def prefix(calls: Sequence[Call], returns: Sequence[int], length: int) -> dict[int, Call]:
    """Return the prefix of the history that ends when *length* calls have returned.

    *returns* lists the definite calls in order of return. The result maps indexes to calls. A call
    that is still in flight at the end of the prefix becomes indefinite, or is left out if it writes
    nothing. Every prefix of a linearizable history is linearizable.
    """
    if length == 0:
        return {}
    now = calls[returns[length - 1]].returned
    assert now is not None, "`returns` must list only definite calls"
    return until(calls, now)


def until(calls: Sequence[Call], now: int) -> dict[int, Call]:
    """Return the prefix of the history that ends at the position *now*, as `prefix` does."""
    known: dict[int, Call] = {}
    for at, call in enumerate(calls):
        if call.returned is not None and call.returned <= now:
            known[at] = call
        elif call.invoked <= now and changes(call.action):
            known[at] = Call(call.action, call.invoked, None)
    return known


def _makes(action: Action) -> Value:
    match action:
        case Write(value) | Cas(new=value):
            return value
        case _:
            return None


def _seen(action: Action) -> tuple[Value, ...]:
    """Return the value that *action* observed as a one-item tuple, or `()` if it observed none."""
    match action:
        case Read(value) | Cas(old=value) | Mismatch(observed=Observed(value)):
            return (value,)
        case _:
            return ()
