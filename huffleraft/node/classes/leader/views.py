"""Give each query an object of its own, so that it cannot change the state or a later answer.

Checking a shared object for changes would be faster, but would miss some, such as a new order of an
`OrderedDict`. To limit the cost, an attribute is decoded only when the query first uses it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from huffleraft.node.classes.definition import Definition, subclass_of
from huffleraft.node.classes.values.attributes import Holder
from huffleraft.node.classes.values.encoding import BATCHES_SINCE
from huffleraft.node.classes.values.losses import Purpose


class _Lazy:
    """Stands for the attribute *name* in the class, until the object has its value."""

    def __init__(self, name: str, decode: Callable[[str], Any]) -> None:
        self._name, self._decode = name, decode

    def __get__(self, one: object, kind: type) -> Any:
        if one is None:
            return getattr(kind.__bases__[-1], self._name)
        object.__setattr__(one, self._name, value := self._decode(self._name))
        return value


def _delete(one: Any, name: str) -> None:
    getattr(one, name)
    object.__delattr__(one, name)


class Views:
    """Makes objects of *definition* from saved attributes."""

    def __init__(self, definition: Definition) -> None:
        self._definition = definition
        self._source: bytes | None = None
        self._saved = b""
        """The attributes in `_source`, as this version of the class saves them."""
        self._loaders: dict[str, Callable[[dict[int, Any]], Any]] = {}
        self._shared: dict[int, Any] = {}
        self._kind: Any = None

    def new(self, saved: bytes, *, is_own: bool) -> Any:
        """Return an object with the attributes *saved*. It is valid until `release` is called.

        Unless they are in this version's own form, this can raise ClassMismatch and StateNotSaved.
        """
        if saved is not self._source:
            self._prepare(saved, is_own=is_own)
        if self._definition.attributes is None:
            return self._definition.load(self._saved)
        return object.__new__(self._kind)

    def release(self, one: Any) -> None:
        """Free the attributes of *one*, because a method's cache may keep the object."""
        if self._definition.attributes is not None:
            super(self._kind, one).__dict__.clear()
            self._shared.clear()

    def _prepare(self, source: bytes, *, is_own: bool) -> None:
        definition, saved = self._definition, source
        if not is_own:
            # Saving fixes the values of added attributes and fields, which may come from a factory.
            loaded = definition.load(source, Purpose.QUERY)
            saved = definition.save(loaded, BATCHES_SINCE, Holder.NOBODY)
        if definition.attributes is not None:
            earlier, self._loaders = self._loaders, definition.attributes.loaders(saved)
            if self._kind is None or earlier.keys() != self._loaders.keys():
                members = {name: _Lazy(name, self._decode) for name in self._loaders}
                hooks = {"__dict__": property(self._decode_all), "__delattr__": _delete}
                self._kind = subclass_of(definition.kind, members | hooks)
        self._source, self._saved = source, saved

    def _decode(self, name: str) -> Any:
        return self._loaders[name](self._shared)

    def _decode_all(self, one: Any) -> Any:
        for name in self._loaders:
            getattr(one, name)
        return super(self._kind, one).__dict__
