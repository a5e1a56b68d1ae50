"""Collect all reasons why a class cannot start, so that one error reports them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from huffleraft.errors import ConfigurationInvalid

CANNOT_CREATE: Final = "cannot create a NAME object: {}; a node calls NAME() without arguments"


class Problems(list[str]):
    """The problems of one class."""

    @contextmanager
    def noting(self, template: str = "{}") -> Iterator[None]:
        """Note an error in the block as a problem. *template* explains one that has no advice."""
        try:
            yield
        except ConfigurationInvalid as error:
            self.append(error.why)
        except Exception as error:  # noqa: BLE001  # annotations and constructors are user code
            self.append(template.replace("{}", str(error)))

    def require_none(self) -> None:
        """Raise ConfigurationInvalid with one line for each problem, if there are any."""
        if self:
            raise ConfigurationInvalid("\n".join(dict.fromkeys(self)))


def advice_on(kind: object, owner: type) -> str:
    """Say what the class *owner* can do about a value of the type *kind*, which cannot be saved."""
    name, module = getattr(kind, "__name__", kind), getattr(kind, "__module__", "")
    is_own = module.partition(".")[0] == owner.__module__.partition(".")[0]
    remedy = f"make {name} a dataclass" if is_own else f"store plain data in place of the {name}"
    return f"{remedy}, use a ClassVar if it holds no state, or give the class save and load methods"
