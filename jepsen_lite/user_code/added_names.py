"""Tell the names that `Target` and `Workload` have gained from a user's own members of those names.

A class that was written before a name existed may use it for something else. A member therefore
counts only if it has the documented form. Otherwise it is left alone, the inherited one applies,
and the run warns about it.

To add a name to a base class, give it a row in a table below, and read it only through `added`.
Start a new private name with two underscores, so that no subclass can collide with it.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final, TypeVar, cast

from jepsen_lite.checkers.invariants import Invariant
from jepsen_lite.errors import TargetError
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import CrashModel
from jepsen_lite.target import Role, Target, signature_of
from jepsen_lite.user_code.hooks import describe
from jepsen_lite.user_code.spelling import is_read

Thing = TypeVar("Thing")

_MACHINE_FAULTS: Final = ("power-loss", "clock-jump", "disk")
"""The faults that only some machines can inject."""


@dataclass(frozen=True, slots=True)
class Form:
    """What a member looks like if it is meant for jepsen-lite."""

    description: str
    fits: Callable[[Any], bool]
    parameters: tuple[str, ...] = ()
    """The documented names of a method's parameters."""


def _is_number(value: object) -> bool:
    return isinstance(value, int | float) and value >= 0


def _items(value: object) -> list[object]:
    """Return the items of a plain container, or else *value* itself. No iterator is consumed."""
    if isinstance(value, dict):
        return list(value.values())
    return list(value) if isinstance(value, tuple | list | set | frozenset) else [value]


def _accepts(function: Any, count: int) -> bool:
    """Return whether *function* can be called with *count* arguments."""
    try:
        signature_of(function).bind(*range(count))
    except TypeError:
        return False
    except ValueError:  # Some built-in functions have no signature.
        pass
    return True


def _parameters(function: Any) -> tuple[str, ...]:
    try:
        return tuple(name.lstrip("_") for name in signature_of(function).parameters)
    except (TypeError, ValueError):
        return ()


def _some_of(*known: str) -> Form:
    return Form(
        f"a tuple with some of {known}",
        lambda value: isinstance(value, tuple | list) and all(item in known for item in value),
    )


def _method(*parameters: str, may_be_async: bool = False, noun: str = "method") -> Form:
    def fits(value: object) -> bool:
        is_allowed = may_be_async or not inspect.iscoroutinefunction(value)
        return is_allowed and not inspect.isclass(value) and _accepts(value, len(parameters))

    takes = " and ".join(parameters) or "no arguments"
    return Form(f"a {'' if may_be_async else 'plain '}{noun} that takes {takes}", fits, parameters)


_SECONDS: Final = Form("a number of seconds", _is_number)
_TIMEOUT: Final = Form(
    "None or a number of seconds above 0",
    lambda value: value is None or (_is_number(value) and value > 0),
)

ADDED_TO_TARGET: Final[Mapping[str, Form]] = {
    "connect_seconds": _TIMEOUT,
    "crash_model": Form(" or ".join(CrashModel), lambda value: value in tuple(CrashModel)),
    "expected_failures": _some_of("crash", "no-rejoin"),
    "failover": Form("True or False", lambda value: isinstance(value, bool)),
    "failover_seconds": _SECONDS,
    "final_read_seconds": _TIMEOUT,
    "form_cluster": _method("nodes", may_be_async=True),
    "intervene": _method("nodes", may_be_async=True),
    "intervene_seconds": _SECONDS,
    "invariants": Form(
        "a method without arguments that returns a list of functions, each of which takes the "
        "history",
        _method().fits,
    ),
    "roles": Form(
        'a list of roles, such as [Role("app", nodes=2)]',
        lambda value: value in ((), []) or any(isinstance(item, Role) for item in _items(value)),
    ),
    "skippable_faults": _some_of(*_MACHINE_FAULTS),
    "thorough_faults": _some_of(*_MACHINE_FAULTS),
}

ADDED_TO_WORKLOADS: Final[Mapping[str, Form]] = {
    "abandoned_share": Form("a number from 0 to 1", lambda value: _is_number(value) and value <= 1),
    "backlog": Form(
        "a coroutine method that takes call",
        lambda value: inspect.iscoroutinefunction(value) and _parameters(value) == ("call",),
    ),
    "expects_more": _method(),
    "is_progress": _method("request", "outcome"),
    "methods_for": _method("offered", noun="class method"),
    "read_back": _method("request"),
    "writer": _method("rolls"),
}

_FORMS: Final = {**ADDED_TO_TARGET, **ADDED_TO_WORKLOADS}

_STRICTER: Final = ("crash_model", "invariants", "thorough_faults")


def added(thing: Thing) -> Thing:
    """Return a view of the added names of a target or a workload, without the user's own members.

    For example, `added(target).failover` is a boolean even if *target* has a method of that name.
    """
    return cast("Thing", _View(thing))


class _View:
    def __init__(self, thing: object) -> None:
        self._thing = thing

    def __getattr__(self, name: str) -> object:
        thing = self._thing
        if not _why_ignored(thing, name):
            return getattr(thing, name)
        kinds = [kind for kind in _class_of(thing).__mro__ if name in vars(kind)]
        return next(
            _bound(vars(kind)[name], thing) for kind in kinds if not _why_ignored(thing, name, kind)
        )


def defines_added(target: Target, method: str) -> bool:
    """Return whether *target* overrides the added *method* in its documented form."""
    return getattr(getattr(added(target), method), "__func__", None) is not getattr(Target, method)


def ignored_members(thing: object) -> list[str]:
    """Return a warning for each added name that a target or a workload uses for something else."""
    reasons = {name: _why_ignored(thing, name) for name in _added_names(type(thing))}
    return [_warning(thing, name, why) for name, why in reasons.items() if why]


def gaps_of_ignored(target: Target, *, has_odd_invariants: bool) -> list[Gap]:
    """Return a gap for each ignored member that would make the test stricter if it were a typo.

    *has_odd_invariants* means that `invariants_of` has returned a warning.
    """
    names = {name for name in _STRICTER if _why_ignored(target, name)}
    names.update(["invariants"] * has_odd_invariants)
    reason, remedy = "the target's member was ignored", "correct it or rename it"
    return [Gap(GapCode.PARTLY_CHECKED, name, reason, remedy) for name in sorted(names)]


def invariants_of(target: Target) -> tuple[tuple[Invariant, ...], list[str]]:
    """Return the invariants of *target*, and a warning if its method returns something else.

    Raise `TargetError` if the target has checks that nothing would run, because they are declared
    in the wrong way and its own module does not use them either.
    """
    form, kind = _FORMS["invariants"], type(target)
    is_used = is_read("invariants", _user_classes(kind), whole_module=True)
    wrong = TargetError(f"{kind.__name__}.invariants must be {form.description}")
    if _why_ignored(target, "invariants") and not is_used and _has_checks(target):
        raise wrong
    try:
        result: Any = added(target).invariants()
        is_iterable = hasattr(result, "__iter__")
        found = tuple(result) if is_iterable else (result,)
    except Exception as error:
        if not is_used:
            raise
        return (), [_warning(target, "invariants", f"it raised {describe(error)}")]
    if is_iterable and all(_accepts(item, 1) for item in found):
        return found, []
    if not is_used and any(map(callable, (*found, *_items(result)))):
        raise wrong
    return (), [_warning(target, "invariants", f"it is not {form.description}")]


def _has_checks(target: Target) -> bool:
    """Return whether the misshapen member `invariants` holds or is a function of the history."""
    try:
        member: object = target.invariants
    except Exception:  # noqa: BLE001  # a property may raise anything
        return False
    if callable(member):
        return "history" in _parameters(member)
    return any(inspect.isroutine(item) and _accepts(item, 1) for item in _items(member))


def uncover_mixins(kind: type) -> None:
    """Give *kind* back the members that an added name hides, as in `class Mine(Target, Mixin)`."""
    for name in _added_names(kind):
        owners = [owner for owner in kind.__mro__ if name in vars(owner)]
        if _is_shipped(owners[0]) and not _is_shipped(owners[-1]):
            hidden = next(owner for owner in owners if not _is_shipped(owner))
            setattr(kind, name, vars(hidden)[name])


def _why_ignored(thing: object, name: str, owner: type | None = None) -> str:
    """Return why the member *name* of *thing*, or its definition in *owner*, does not count."""
    form = _FORMS[name]
    try:
        value = getattr(thing, name) if owner is None else _bound(vars(owner)[name], thing)
        if not form.fits(value):
            return f"it is not {form.description}"
    except Exception as error:  # noqa: BLE001  # a property may work only while the nodes run
        return f"it raised {describe(error)}"
    if not form.parameters or _parameters(value)[: len(form.parameters)] == form.parameters:
        return ""
    # A call from another added method would show that the author knew the name.
    if is_read(name, _user_classes(_class_of(thing)), whole_module=False, outside=_FORMS):
        return f"its own class calls it, and it is not {form.description}"
    return ""


def _bound(member: Any, thing: object) -> object:
    if not hasattr(type(member), "__get__"):
        return member
    return member.__get__(None if inspect.isclass(thing) else thing, _class_of(thing))


def _added_names(kind: type) -> list[str]:
    bases = [base for base in kind.__mro__ if _is_shipped(base)]
    return [name for name in _FORMS if any(name in vars(base) for base in bases)]


def _class_of(thing: object) -> type:
    return thing if inspect.isclass(thing) else type(thing)


def _user_classes(kind: type) -> list[type]:
    return [base for base in kind.__mro__[:-1] if not _is_shipped(base)]


def _is_shipped(kind: type) -> bool:
    return kind.__module__.startswith("jepsen_lite.")


def _warning(thing: object, name: str, why: str) -> str:
    return (
        f"{type(thing).__name__}.{name} is ignored, because {why}. "
        "Correct it if it is meant for jepsen-lite, or else rename it."
    )
