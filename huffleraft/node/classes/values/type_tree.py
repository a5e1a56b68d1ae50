"""msgspec's description of an annotation, with the item types of the containers that it lacks.

For `deque[Job]`, msgspec reports only a `CustomType` whose class is `deque`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, get_args, get_origin, get_type_hints

from msgspec import inspect as info

from huffleraft.node.classes.values.hints import meaning_of
from huffleraft.node.classes.values.hooks import CONTAINERS

RECORDS: Final = (info.DataclassType, info.StructType, info.TypedDictType, info.NamedTupleType)
_IMMUTABLE: Final = (
    *(info.NoneType, info.BoolType, info.IntType, info.FloatType, info.StrType, info.BytesType),
    *(info.DateTimeType, info.DateType, info.TimeType, info.TimeDeltaType, info.UUIDType),
    *(info.DecimalType, info.EnumType, info.LiteralType, info.UnionType, info.Metadata),
    *(info.TupleType, info.VarTupleType, info.FrozenSetType),
)


@dataclass
class Container:
    """Takes the place of the class in the `CustomType` of a container with *arguments*."""

    kind: type
    arguments: tuple[Any, ...]

    @cached_property
    def inner(self) -> tuple[info.Type, ...]:
        """The types of its contents. They are found late, because a record may contain itself."""
        return tuple(map(tree_of, self.arguments))


def tree_of(hint: Any) -> info.Type:
    """Describe the annotation *hint*. Raises TypeError if msgspec does not support it."""
    root = info.type_info(hint)
    pending, seen = [(root, hint)], set[int]()
    while pending:
        tree, annotation = pending.pop()
        containers = list(_containers_in(annotation))
        for node in _nodes(tree):
            if isinstance(node, RECORDS) and id(node) not in seen:
                seen.add(id(node))
                hints = get_type_hints(get_origin(node.cls) or node.cls)
                pending += [(field.type, hints.get(field.name)) for field in node.fields]
            elif (
                isinstance(node, info.CustomType) and containers and node.cls is containers[0].kind
            ):
                node.cls = containers.pop(0)  # type: ignore[assignment]
    return root


def container_of(node: info.Type) -> Container | None:
    """Return the container that *node* stands for, if it is one that msgspec lacks."""
    found: object = getattr(node, "cls", None)
    return found if isinstance(found, Container) else None


def inner_types(node: info.Type) -> tuple[info.Type, ...]:
    """Return the types directly inside *node*, which is not a record."""
    match node:
        case info.Metadata():
            return (node.type,)
        case info.UnionType():
            return node.types
        case info.CollectionType():
            return (node.item_type,)
        case info.TupleType():
            return node.item_types
        case info.DictType():
            return node.key_type, node.value_type
        case _:
            container = container_of(node)
            return () if container is None else container.inner


def is_flat(node: info.Type) -> bool:
    """Return whether a shallow copy of a value of the type *node* has nothing mutable in common."""
    return all(isinstance(one, _IMMUTABLE) for one in _nodes(node)[1:] or [node])


def is_decoded_as_described(nodes: list[info.Type]) -> bool:
    """Return whether msgspec decodes by the description that consists of these *nodes*.

    It ignores the other members of a union with `Any`. It also decodes a `Container` without its
    annotation first, where no record can be a key.
    """
    members = (one for node in nodes if isinstance(node, info.UnionType) for one in node.types)
    keys = (node.key_type for node in nodes if isinstance(node, info.DictType))
    has_any = any(isinstance(one, info.AnyType | info.Metadata) for one in members)
    return not has_any and (all(map(is_flat, keys)) or not any(map(container_of, nodes)))


def _nodes(node: info.Type) -> list[info.Type]:
    """Return *node* and the types in it, as far as the records and the types that msgspec lacks."""
    return [node, *(one for inner in inner_types(node) for one in _nodes(inner))]


def _containers_in(hint: Any) -> Iterator[Container]:
    """Yield the containers in *hint* that msgspec lacks, in the order of `_nodes`."""
    hint = meaning_of(hint)
    if (kind := get_origin(hint) or hint) in CONTAINERS:
        yield Container(kind, get_args(hint))
    else:
        for inner in get_args(hint):
            yield from _containers_in(inner)
