"""Correct systems for each model, whose reads lag as far as the model allows.

A system keeps a log of the writes that it has applied, and computes each result from a part of that
log. It shares no code with the checkers.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from itertools import count

from jepsen_lite.history import Event, EventType

NOBODYS = 987_654
"""A value that no client writes."""

REFUSED = object()


@dataclass(frozen=True)
class Request:
    f: str
    value: object = None
    key: object = None


@dataclass(frozen=True, kw_only=True)
class System:
    """A system for *model*. *write* and *read* make a request from a unique number."""

    model: str
    write: Callable
    read: Callable | None = None
    then: Callable = lambda _request: None
    """Returns the request that a client must send after one has succeeded, if any."""
    answer: Callable
    """Returns the result of a request, or `REFUSED`, after the writes in a log."""
    invent: Callable = lambda _result: NOBODYS
    """Replaces the result of a read with one that nobody wrote."""
    options: dict = field(default_factory=dict)
    lags: bool = False
    needs_final_reads: bool = False
    infers_final_reads: bool = False
    """Whether the manual takes unmarked reads after the last write as final."""
    consumes: bool = False
    """Whether a read removes what it returns. It is then logged, with that as its value."""
    always_answers: bool = False


def _values(log, f=None, key=None):
    return [one.value for one in log if f in {None, one.f} and one.key == key]


def _reading(result):
    """Return an `answer` in which a write returns its own value."""
    return lambda log, one: result(log, one) if one.f in {"read", "get"} else one.value


def _register(model, keys=(None,), **more):
    return System(
        model=model,
        write=lambda n: Request("write", n, keys[n % len(keys)]),
        read=lambda n: Request("read", None, keys[n % len(keys)]),
        answer=_reading(lambda log, one: [None, *_values(log, key=one.key)][-1]),
        **more,
    )


def _collection(model, f="add", result=list, **more):
    return System(
        model=model,
        write=lambda n: Request(f, n + 1),
        read=lambda _: Request("read"),
        answer=_reading(lambda log, _: result(_values(log))),
        **{"invent": lambda _: [NOBODYS], **more},
    )


def _counter(model, **more):
    return _collection(model, result=sum, invent=lambda _: NOBODYS, **more)


def _jobs(model, **more):
    def listing(jobs):
        return {"finished": jobs}

    return _collection(model, "submit", listing, invent=lambda _: listing([NOBODYS]), **more)


def _transactions(model, write, read, result, invented, **more):
    def answer(log, request):
        [[f, key, value]] = request.value
        written = [step[2] for [step] in _values(log) if step[1] == key]
        return [[f, key, result(written) if f == read else value]]

    return System(
        model=model,
        write=lambda n: Request("txn", [[write, "xy"[n % 2], n]]),
        read=lambda n: Request("txn", [[read, "xy"[n % 2], None]]),
        answer=answer,
        invent=lambda steps: [[*steps[0][:2], invented]],
        **more,
    )


def _last(values):
    return values[-1] if values else None


def _queue(model, **more):
    def answer(log, request):
        waiting = [one for one in _values(log, "enqueue") if one not in _values(log, "dequeue")]
        return request.value if request.f == "enqueue" else next(iter(waiting), None)

    return System(
        model=model,
        write=lambda n: Request("enqueue", n),
        read=lambda _: Request("dequeue"),
        answer=answer,
        lags=True,
        consumes=True,
        **more,
    )


def _balances(log, _request):
    moved = sum(order["amount"] for order in _values(log))
    return [1000 - moved, 1000 + moved]


def _lock(model):
    def answer(log, request):
        holder = log[-1].value if log and log[-1].f == "acquire" else None
        is_possible = holder is None if request.f == "acquire" else holder == request.value
        return request.value if is_possible else REFUSED

    return System(
        model=model,
        write=lambda n: Request("acquire", {"owner": str(n)}),
        then=lambda done: Request("release", done.value) if done.f == "acquire" else None,
        answer=answer,
        always_answers=True,
    )


def _kafka(log, request):
    return (
        len(log)
        if request.f == "send"
        else {"k": [[n, one.value["msg"]] for n, one in enumerate(log)]}
    )


def _objects(log, request):
    if request.f == "create":
        return {"status": 202, "late": True}
    return "present" if _values(log, key=request.key) else "missing"


_CONVERGES = {"lags": True, "needs_final_reads": True}
_INFERS = {**_CONVERGES, "infers_final_reads": True}
_WEAK = {"lags": True, "options": {"consistency": "serializable"}}

SYSTEMS = {
    "register": _register("register"),
    "cas-register": _register("cas-register"),
    "kv": _register("kv", "ab"),
    "own model": _register("tests.verdicts.histories:own_register", "ab"),
    "eventual-register": _register("eventual-register", "ab", **_CONVERGES),
    "objects": System(
        model="objects",
        write=lambda n: Request("create", "/books", n),
        read=lambda n: Request("read", None, n // 2),
        answer=_objects,
        invent=lambda _: "other",
        **_CONVERGES,
    ),
    "kv-append": System(
        model="kv-append",
        write=lambda n: Request("append", f"{n},", "k"),
        read=lambda _: Request("get", None, "k"),
        answer=_reading(lambda log, _: "".join(_values(log, key="k"))),
        invent=lambda _: str(NOBODYS),
    ),
    "multi-register": _transactions("multi-register", "write", "read", _last, NOBODYS),
    "mutex": _lock("mutex"),
    "lock": _lock("lock"),
    "set": _collection("set", **_INFERS),
    "set-full": _collection("set-full", **_INFERS),
    "linearizable set-full": _collection("set-full", options={"linearizable": True}),
    "g-set": _collection("g-set", "broadcast", **_INFERS),
    "bank": System(
        model="bank",
        write=lambda n: Request("transfer", {"from": 0, "to": 1, "amount": n + 1}),
        read=lambda _: Request("read"),
        answer=_reading(_balances),
        invent=lambda _: [NOBODYS, NOBODYS],
        options={"opening_balance": 1000},
        lags=True,
    ),
    "counter": _counter("counter"),
    "eventual-counter": _counter("eventual-counter", **_INFERS),
    "echo": System(
        model="echo",
        write=lambda n: Request("echo", n),
        read=lambda n: Request("echo", n),
        answer=lambda _, request: request.value,
        always_answers=True,
    ),
    "unique-ids": System(
        model="unique-ids", write=lambda _: Request("generate"), answer=lambda log, _: len(log)
    ),
    "queue": _queue("queue", infers_final_reads=True),
    "total-queue": _queue("total-queue", infers_final_reads=True),
    "unordered-queue": _queue("unordered-queue"),
    "jobs": _jobs("jobs", **_INFERS),
    "jobs-at-most-once": _jobs("jobs-at-most-once", **_INFERS),
    "jobs-exactly-once": _jobs("jobs-exactly-once", **_INFERS),
    "kafka": System(
        model="kafka",
        write=lambda n: Request("send", {"key": "k", "msg": n}),
        read=lambda _: Request("poll", {"k": 0}),
        answer=_kafka,
        invent=lambda _: {"k": [[0, NOBODYS]]},
        lags=True,
    ),
    "list-append": _transactions("list-append", "append", "r", list, [NOBODYS], **_WEAK),
    "rw-register": _transactions("rw-register", "w", "r", _last, NOBODYS, **_WEAK),
}


class Recording:
    """The *events* of three clients that send so many *requests*, and then of the final reads."""

    def __init__(self, system, rng, requests):
        self.system, self.rng = system, rng
        self.events, self.log = [], []
        self.reads = set()
        """The indexes of the events that belong to reads."""
        self._processes = count(3)
        numbers = iter(range(requests))
        clients = [self._client(process, numbers) for process in range(3)]
        while clients:
            if next(client := rng.choice(clients), True):
                clients.remove(client)
        if system.read:
            self._read_finally(requests)

    def _client(self, process, numbers):
        due = None
        for number in numbers:
            is_read = bool(self.system.read) and self.rng.random() < 0.5
            request, due = due or (self.system.read if is_read else self.system.write)(number), None
            fate = self.rng.choices(["ok", "fail", "lost", "unanswered"], [12, 1, 1, 1])[0]
            if self.system.always_answers or (is_read and self.system.consumes):
                fate = "ok"
            self._record(process, "invoke", request, request.value, is_read)
            yield
            result = REFUSED if fate in {"fail", "lost"} else self._apply(request, is_read)
            yield
            if fate in {"lost", "unanswered"}:
                self._record(process, "info", request, request.value, is_read)
                process = next(self._processes)
            elif result is REFUSED:
                self._record(process, "fail", request, request.value, is_read)
            else:
                self._record(process, "ok", request, result, is_read)
                due = self.system.then(request)
            yield

    def _apply(self, request, is_read, *, is_final=False):
        visible = self.log
        if is_read and self.system.lags and not is_final:  # It misses at least the latest write.
            known = self.rng.randrange(len(self.log) or 1)
            visible = self.log[:known] + [
                one for one in self.log[known:] if one.f == request.f == "dequeue"
            ]
        result = self.system.answer(visible, request)
        if is_read and self.system.consumes:
            self.log.append(replace(request, value=result))
        elif not is_read and result is not REFUSED:
            self.log.append(request)
        return result

    def _read_finally(self, requests):
        """Read all that the clients may have written, at two nodes."""
        everything = {repr(one): one for one in map(self.system.read, range(2 * requests))}
        for node in "n1", "n2":
            process, marks = next(self._processes), {"final": True, "node": node}
            for request in list(everything.values())[:requests]:
                while True:
                    self._record(process, "invoke", request, request.value, True, marks)
                    result = self._apply(request, True, is_final=True)
                    self._record(process, "ok", request, result, True, marks)
                    if result is None or not self.system.consumes:
                        break

    def _record(self, process, kind, request, value, is_read, marks=None):
        if is_read:
            self.reads.add(len(self.events))
        fields = {"f": request.f, "key": request.key, "value": value, "extra": marks or {}}
        self.events.append(Event(process=process, type=EventType(kind), time=0, **fields))
