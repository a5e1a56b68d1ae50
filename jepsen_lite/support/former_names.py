"""Let code that uses the old names of renamed exports, arguments and attributes keep working."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from functools import wraps
from importlib import import_module
from typing import Any, TypeVar, cast

Called = TypeVar("Called", bound=Callable[..., Any])


def former_names(package: str, names: Mapping[str, str]) -> Callable[[str], Any]:
    """Return a module `__getattr__` for *package* that resolves old names to current ones.

    *names* maps each old name to its current name, or to `module:name` if it has moved to another
    module. That module is imported on first use. The result has the type `Any`, so that a type
    checker accepts a program that calls an old name.
    """

    def look_up(name: str) -> object:
        if name not in names:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        module, _, current = names[name].rpartition(":")
        return getattr(import_module(module or package), current)

    vars(look_up)["names"] = names  # The API reference uses this to find moved names.
    return look_up


def former_arguments(**names: str) -> Callable[[Called], Called]:
    """Return a decorator that lets a function or class accept old keyword argument names.

    Each `old="current"` in *names* declares one rename. If a call passes both names, the value
    under the old name is used. This makes `dataclasses.replace(obj, old=...)` work, since `replace`
    always adds the existing value under the current name.
    """

    def renamed(keywords: dict[str, Any]) -> dict[str, Any]:
        for former in keywords.keys() & names:
            keywords[names[former]] = keywords.pop(former)
        return keywords

    def decorate(called: Any) -> Any:
        if inspect.isclass(called):
            cast("Any", called).__init__ = decorate(called.__init__)
            return called

        def call(*args: Any, **keywords: Any) -> Any:
            return called(*args, **renamed(keywords))

        async def call_async(*args: Any, **keywords: Any) -> Any:
            return await call(*args, **keywords)

        return wraps(called)(call_async if inspect.iscoroutinefunction(called) else call)

    return decorate


def former_attribute(present: str) -> Any:
    """Return a read-only alias of the attribute or method *present*, for use in a class body."""
    # From Python 3.14 on, a dataclass with slots needs its properties to be Python functions.
    return property(lambda self: getattr(self, present), doc=f"The former name of `{present}`.")


def renamed_method(instance: object, former: str, present: str) -> Any:
    """Return the method *former* of *instance* if it exists, and otherwise the method *present*."""
    return getattr(instance, former if hasattr(instance, former) else present)
