"""Find a replicated class by its MODULE:CLASS name."""

import sys
from pkgutil import resolve_name

from huffleraft.errors import ConfigurationInvalid
from huffleraft.shipped import example_hint


def class_named(name: str) -> type:
    """Import and return the class called *name*, which has the form MODULE:CLASS.

    The current directory is added to the import path. Raises ConfigurationInvalid if there is no
    such class.
    """
    if "" not in sys.path:
        sys.path.insert(0, "")
    try:
        found = resolve_name(name)
    except (ImportError, AttributeError, ValueError) as error:
        hint = example_hint(name) if isinstance(error, ModuleNotFoundError) else ""
        raise ConfigurationInvalid(f"there is no class {name}: {error}{hint}") from None
    if not isinstance(found, type):
        raise ConfigurationInvalid(f"{name} is not a class, so it cannot be replicated")
    return found
