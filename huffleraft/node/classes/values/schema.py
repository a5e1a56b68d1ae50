"""Decode values according to an annotation, and detect data written for a different annotation."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from types import NoneType
from typing import Any, Final

import msgspec
from msgspec import inspect as info

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.defaults import pydantic_defaults, with_defaults
from huffleraft.node.classes.values.encoding import encode
from huffleraft.node.classes.values.exactness import Groups, decodes_exactly
from huffleraft.node.classes.values.hooks import CONTAINERS, new_decoder
from huffleraft.node.classes.values.type_tree import (
    RECORDS,
    Container,
    inner_types,
    is_decoded_as_described,
    is_flat,
    tree_of,
)

_UNTYPED: Final = (NoneType, bool, int, float, str, bytes, list, dict)


class Schema:
    """Decodes values for one annotation, and describes the types and fields in that annotation."""

    def __init__(self, hint: Any) -> None:
        """Raise TypeError if msgspec does not support the annotation *hint*."""
        self.decode = new_decoder(hint)
        self.tree = tree_of(hint)
        records: list[type] = []
        nodes: list[info.Type] = []
        described = list(_describe(self.tree, records, nodes))
        classes = (it.cls for it in nodes if isinstance(it, info.CustomType))
        custom = [it.kind if isinstance(it, Container) else it for it in classes]
        self._is_as_described = is_decoded_as_described(nodes)
        self.lacks_defaults = any(map(pydantic_defaults, records))
        """Whether `decode` may leave a field without its real default."""
        self.hint = hint
        self.models = list(filter(models.is_model, custom))
        """The pydantic models in the annotation, apart from those inside another."""
        for kind in custom:
            models.require_supported(kind)
        self.is_flat = is_flat(self.tree)
        """Whether a shallow copy of a value is independent of the original."""
        self.unsupported = [one for one in custom if not _is_decodable(one)]
        """The types in the annotation whose values could never be decoded."""
        # Work around a bug in msgspec 0.23: it does not recognize a non-ASCII field name until this
        # process has encoded that name once.
        encode(described)
        self.has_records = "record" in described
        has_sets = not {"SetType", "FrozenSetType"}.isdisjoint(described)
        self.has_floats = "FloatType" in described
        self.may_hide_sets = "AnyType" in described or (has_sets and self.has_records)
        """Whether `encode_at_level_4` may leave sets unsorted."""
        self.fingerprint = fingerprint(described)
        """A hash of the annotation's structure. It does not depend on the names of classes."""

    def read(self, data: bytes | msgspec.Raw) -> Any:
        """Decode *data* with the real defaults. Only a call that runs on every node lacks them."""
        return self.completed(self.decode(data))

    def completed(self, value: Any) -> Any:
        """Return the decoded *value* with the real defaults. Raises ValidationError."""
        return with_defaults([value])[0] if self.lacks_defaults else value

    def fits_exactly(
        self, value: Any, groups: Groups | None = None, *, is_replayed: bool = False
    ) -> bool:
        """Return True only if encoding and decoding *value* is certain to leave it unchanged.

        This does not check whether *value* contains several references to one object. For that, it
        fills *groups*. A call that *is_replayed* has always trusted every annotation.
        """
        is_trusted = self._is_as_described or is_replayed
        return is_trusted and decodes_exactly(self.tree, [value], [] if groups is None else groups)


def _is_decodable(kind: type) -> bool:
    """Return whether a hook builds the type *kind*, or a value without a type can have it."""
    try:
        has_hook = kind in CONTAINERS or models.is_model(kind)
        return has_hook or any(issubclass(one, kind) for one in _UNTYPED)
    except TypeError:  # For example, it is a protocol with attributes.
        return True


def fingerprint(words: list[str]) -> str:
    """Return a short hash of *words*."""
    return hashlib.sha256(" ".join(words).encode()).hexdigest()[:6]


def _describe(node: info.Type, seen: list[type], nodes: list[info.Type]) -> Iterator[str]:
    """Yield words for the structure of *node*. Add all types in it to *nodes*."""
    nodes.append(node)
    if isinstance(node, info.CustomType) and models.is_model(node.cls):
        yield "record"
        yield from models.describe(node.cls, seen)
    elif not isinstance(node, RECORDS):
        yield type(node).__name__
        for inner in inner_types(node):
            yield from _describe(inner, seen, nodes)
    elif node.cls in seen:
        yield f"record {seen.index(node.cls)}"
    else:
        seen.append(node.cls)
        yield "record"
        for field in node.fields:
            yield field.encode_name
            if not field.required:
                yield "with a default"
            yield from _describe(field.type, seen, nodes)
