"""A TLC model: TLA+ modules, and a configuration that gives their constants small values."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import TypeAlias

from huffleraft.errors import SpecificationWrong

Constant: TypeAlias = bool | int | str
"""The value of a TLA+ constant. A string is inserted verbatim, so it can be any expression."""

_USES = re.compile(r"^EXTENDS +([^\n]+)|\bINSTANCE +(\w+)", re.MULTILINE)
_COMMENT = re.compile(r"\\\*[^\n]*")
_SECTION = re.compile(
    r"\b(CONSTANTS?|INIT|NEXT|SPECIFICATION|INVARIANTS?|PROPERT(?:Y|IES)|SYMMETRY|VIEW"
    r"|CONSTRAINTS?|ACTION_CONSTRAINTS?)\b"
)
_SITUATIONS = re.compile(r"^\\\* SITUATIONS *\n((?:\\\*  [^\n]*(?:\n|\Z))*)", re.MULTILINE)
_NEXT_STATE = re.compile(r"\[\]\[(\w+)\]_")


@dataclass(frozen=True, slots=True)
class Model:
    """A bounded instance of the specification, which TLC can explore exhaustively.

    *module* is the name of the root module. *modules* maps module names to their text, and includes
    the root, the modules that define the model's situations, and every module that these use.
    *configuration* is the text of the .cfg file.
    """

    module: str
    modules: Mapping[str, str]
    configuration: str

    def with_constants(self, constants: Mapping[str, Constant]) -> Model:
        """Return a copy of the model with new values for *constants*.

        Raise SpecificationWrong unless exactly one line of the configuration sets each constant.
        """
        text = self.configuration
        for name, value in constants.items():
            literal = str(value).upper() if isinstance(value, bool) else str(value)
            assignment = re.compile(
                rf"^(\s*(?:CONSTANTS?\s+)?{name}\s*(?:=|<-)\s*)[^\n]+", re.MULTILINE
            )
            # mypy cannot infer the type of the lambda's default argument.
            text, found = assignment.subn(lambda old, literal=literal: old[1] + literal, text)  # type: ignore[misc]
            if found != 1:
                self._refuse(f"cannot set {name} to {literal}: {found} lines assign it, not 1")
        return replace(self, configuration=text)

    def with_patch(self, module: str, old: str, new: str) -> Model:
        """Return a copy of the model in which *new* replaces *old* in the text of *module*.

        Raise SpecificationWrong unless the model uses *module* and *old* occurs in it exactly once.
        """
        text = self.modules.get(module)
        if text is None:
            raise SpecificationWrong(f"{module}.tla", f"{self.module} does not use it")
        if (found := text.count(old)) != 1:
            raise SpecificationWrong(f"{module}.tla", f"{old!r} occurs {found} times, not once")
        return replace(self, modules={**self.modules, module: text.replace(old, new)})

    @property
    def sections(self) -> tuple[tuple[str, str], ...]:
        """The sections of the configuration, as (keyword, body) pairs."""
        _, *parts = _SECTION.split(_COMMENT.sub("", self.configuration))
        return tuple(zip(parts[::2], parts[1::2], strict=True))

    @property
    def has_properties(self) -> bool:
        """Whether the configuration lists an invariant or a property for TLC to check."""
        return any(
            keyword.startswith(("INVARIANT", "PROPERT")) and body.strip()
            for keyword, body in self.sections
        )

    @property
    def situations(self) -> tuple[str, ...]:
        """The names of the situations that TLC must reach (see `huffleraft.spec.situations`)."""
        return tuple(re.findall(r"\w+", " ".join(_SITUATIONS.findall(self.configuration))))

    @property
    def situation_modules(self) -> tuple[str, ...]:
        """The names of the modules that define the model's situations.

        Raise SpecificationWrong if a situation is not defined.
        """
        candidates = [name for name in self.modules if name.endswith("Situations")]
        found: set[str] = set()
        for situation in self.situations:
            defining = {name for name in candidates if definition(situation, self.modules[name])}
            if not defining:
                self._refuse(f"it lists the situation {situation}, which no module defines")
            found |= defining
        return tuple(sorted(found))

    @property
    def next_state(self) -> str:
        """The name of the next-state formula. Raises SpecificationWrong if there is none."""
        sections = dict(self.sections)
        if "NEXT" in sections:
            return sections["NEXT"].strip()
        name = sections.get("SPECIFICATION", "").strip()
        for _ in self.modules:  # One SPECIFICATION formula may be defined in terms of another.
            body = next(
                filter(None, (definition(name, text) for text in self.modules.values())), ""
            )
            if found := _NEXT_STATE.search(body):
                return found[1]
            name = (re.findall(r"\w+", body) or [""])[0]
        raise SpecificationWrong(f"{self.module}.cfg", "it names no next-state formula")

    @property
    def beginning(self) -> str:
        """The name of the initial-state formula.

        This is the configuration's INIT, or else the first name in its SPECIFICATION formula.
        """
        sections = dict(self.sections)
        if "INIT" in sections:
            return sections["INIT"].strip()
        name = sections.get("SPECIFICATION", "").strip()
        body = next(filter(None, (definition(name, text) for text in self.modules.values())), "")
        first = re.search(r"\w+", body)
        return first[0] if first else ""

    def _refuse(self, what: str) -> None:
        raise SpecificationWrong(f"{self.module}.cfg", what)


def definition(name: str, text: str) -> str | None:
    """Return the first three lines after ``name ==`` in the module *text*, or None."""
    found = re.search(rf"^{name} *==((?:[^\n]*\n){{1,3}})", text, re.MULTILINE) if name else None
    return found[1] if found else None


def used(module: str, modules: Mapping[str, str]) -> dict[str, str]:
    """Return *module* and all of *modules* that it extends or instantiates, recursively."""
    found: dict[str, str] = {}
    waiting = [module]
    while waiting:
        name = waiting.pop()
        if name in modules and name not in found:
            found[name] = modules[name]
            for extended, instance in _USES.findall(modules[name]):
                waiting += [*re.findall(r"\w+", extended), instance]
    return found
