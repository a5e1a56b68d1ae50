"""Definitions of isolation levels by brute force, and a check of each edge of a cycle.

Nothing here uses the checker's code or a dependency graph.
"""

from dataclasses import replace
from itertools import combinations, permutations


def outcome(operation):
    return operation.completion.type.value if operation.completion else "info"


def steps(operation):
    """Return the steps of an operation. Only an ok operation has reads."""
    if outcome(operation) == "ok":
        return operation.completion.value
    return [step for step in operation.invoke.value if step[0] != "r"]


def written(operation, key):
    return [value for f, k, value in steps(operation) if f != "r" and k == key]


def reads(operation, key):
    return [value for f, k, value in steps(operation) if f == "r" and k == key]


def precedes(first, second, level):
    """Return whether *level* requires *first* to come before *second*."""
    if outcome(first) != "ok" or first.completed_at > second.invoked_at:
        return False
    return first.process == second.process if "session" in level else level.startswith("str")


def satisfies(history, level, *, registers=False):
    """Return whether some order of commits explains *history* at *level*."""
    certain = [one for one in history.operations if outcome(one) == "ok"]
    indefinite = [one for one in history.operations if outcome(one) == "info"]

    def can_extend(order, rest):
        return not rest or any(
            _fits([*order, one, *others], len(order), level, registers)
            and can_extend([*order, one], others)
            for one in rest
            for others in [[other for other in rest if other is not one]]
        )

    return any(
        can_extend([], [*certain, *chosen])
        for size in range(len(indefinite) + 1)
        for chosen in combinations(indefinite, size)
    )


def only(history, lines):
    """Return the transactions at *lines*, without their reads of what the others wrote."""
    kept = [one for one in history.operations if one.invoked_at in lines]

    def restricted(one):
        if outcome(one) != "ok":
            return one
        value = [
            [f, key, value]
            for f, key, value in steps(one)
            if value is None or any(value in written(other, key) for other in kept)
        ]
        return replace(one, completion=replace(one.completion, value=value))

    return replace(history, operations=tuple(map(restricted, kept)))


def has_evidence(history, level):
    """Return whether a valid *history* has a read, a write, and two ordered transactions."""

    def seen(one, key):
        return [r if isinstance(r, list) else [r] * (r is not None) for r in reads(one, key)]

    def was_read(key, value):
        return any(value in read for one in history.operations for read in seen(one, key))

    def is_ordered_on(key, first, second):
        every = [read for one in history.operations for read in seen(one, key)]
        if any(read and read[-1] in written(first, key) for read in seen(second, key)):
            return True
        if not is_list:
            return written(second, key) and None in reads(first, key)
        longest, later = max(every, key=len, default=[]), written(second, key)
        if any(read != longest[: len(read)] for read in every):
            later = [element for element in later if element in longest]
        prefixes = [read for read in seen(first, key) if read == longest[: len(read)]]
        return any(element not in read for read in prefixes for element in later) or (
            later and any(element in longest for element in written(first, key))
        )

    def are_ordered(first, second):
        keys = {key for _, key, _ in steps(first)}
        return precedes(first, second, level) or any(is_ordered_on(k, first, second) for k in keys)

    is_list = history.model.name == "list-append"
    committed = [
        one
        for one in history.operations
        if outcome(one) == "ok"
        or (outcome(one) == "info" and any(was_read(key, value) for _, key, value in steps(one)))
    ]
    if all(f == "r" for one in committed for f, _, _ in steps(one)):
        return False
    has_read = any(f == "r" for one in committed for f, _, _ in steps(one))
    return has_read and any(are_ordered(*pair) for pair in permutations(committed, 2))


def _fits(order, at, level, registers):
    """Return whether the transaction at index *at* can commit there."""
    current = order[at]
    if any(precedes(later, current, level) for later in order[at + 1 :]):
        return False

    def state(snapshot, key, own):
        elements = [e for one in order[:snapshot] for e in written(one, key)] + own
        return (elements or [None])[-1] if registers else elements

    def each_read():
        for index, (f, key, value) in enumerate(steps(current)):
            if f == "r":
                yield key, value, [v for g, k, v in steps(current)[:index] if g != "r" and k == key]

    if level.endswith("read-committed"):
        # Each read sees any state that was committed earlier, or a prefix of its writes.
        return all(
            value in [state(snapshot, key, []) for snapshot in range(at + 1)]
            or value in [state(at, key, own[: size + 1]) for size in range(len(own))]
            for key, value, own in each_read()
        )
    # All reads see one snapshot. No transaction that it lacks may write a key that this one writes.
    keys = [key for f, key, _ in steps(current) if f != "r"]
    return any(
        all(value == state(snapshot, key, own) for key, value, own in each_read())
        and not any(written(other, key) for other in order[snapshot:at] for key in keys)
        and not any(precedes(other, current, level) for other in order[snapshot:at])
        for snapshot in ([at] if level.endswith("serializable") else range(at + 1))
    )


def verify_cycle(history, finding):
    """Assert that the operations of *finding* alone prove each edge, and that its name is right."""
    shown = {
        one.invoked_at: one for one in history.operations if one.invoked_at in finding.operations
    }
    sources, targets, labels = zip(*finding.cycle, strict=True)
    assert targets == (*sources[1:], sources[0])
    assert len(set(sources)) == len(sources) > 1
    for source, target, label in finding.cycle:
        assert _is_edge(shown[source], shown[target], label, shown.values()), (
            source,
            target,
            label,
        )
        assert outcome(shown[source]) == "ok" or any(
            element in read
            for _, key, element in steps(shown[source])
            for other in shown.values()
            for read in reads(other, key)
        ), f"nothing shows that T{source} committed"
        assert outcome(shown[source]) != "fail"
    kinds = [label.split()[0] for label in labels]
    if any(kinds[at - 1] == kinds[at] == "rw" for at in range(len(kinds))):
        names = ["G2-item"]
    elif "rw" in kinds:
        names = ["G-single" if kinds.count("rw") == 1 else "G-nonadjacent"]
    elif "wr" in kinds:
        names = ["G1c"]
    else:
        names = ["G0"] + ["G1c"] * any(outcome(shown[line]) == "info" for line in sources)
    suffix = "-realtime" if "realtime" in kinds else "-process" if "process" in kinds else ""
    assert finding.kind in [name + suffix for name in names]


def _is_edge(first, second, label, shown):
    if label in ("process", "realtime"):
        return precedes(first, second, "session" if label == "process" else "strict")
    kind, key = label.split(" on key ")
    key = int(key) if key.isdigit() else key.strip('"')
    if kind == "wr":
        return any(read and read[-1] in written(first, key) for read in reads(second, key))
    if kind == "rw":
        return any(e not in read for read in reads(first, key) for e in written(second, key))
    return any(
        earlier in read and later not in read[: read.index(earlier)]
        for one in shown
        for read in reads(one, key)
        for earlier in written(first, key)
        for later in written(second, key)
    )
