"""A model is saved without being validated again only if validation would leave it unchanged."""

from datetime import UTC, date, datetime, timedelta, timezone
from enum import StrEnum
from itertools import product
from typing import Annotated, Literal
from uuid import UUID

import msgspec
import pytest
from pydantic import (
    UUID4,
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    create_model,
    model_validator,
)

from huffleraft import command
from huffleraft.node.classes.values.encoding import encode
from huffleraft.node.classes.values.schema import Schema
from tests.huffleraft.node.classes.replica import Replica


class Colour(StrEnum):
    RED = "a"


class Point(BaseModel, frozen=True):
    x: int = 0


class Upper(BaseModel):
    model_config = ConfigDict(str_to_upper=True)


class Checked(BaseModel):
    @model_validator(mode="after")
    def clear(self):
        self.held = None
        return self


class Initialized(BaseModel):
    def __init__(self, **_):
        raise ValueError("no")


class Finished(BaseModel):
    def model_post_init(self, _):
        self.held = None


class Overridden(BaseModel):
    @classmethod
    def model_validate(cls, *_, **__):
        raise ValueError("no")


MOMENT = datetime(2020, 1, 1, 0, 0, 0, 1, UTC)
PLAIN = [
    *(bool, int, float, str, bytes, date, datetime, UUID, Point, Literal["a", "b"]),
    *(int | None, list[int], list[Point], dict[str, float], dict[UUID, int], dict[date, int]),
]
OTHERS = [
    *(Annotated[int, Field(gt=0)], Annotated[str, AfterValidator(str.upper)], UUID4, UUID | str),
    *(Annotated[float, Field(allow_inf_nan=False)], Annotated[datetime, Field(gt=MOMENT)]),
    *(
        Literal[Colour.RED],
        Literal[True],
        dict[Point, int],
        Annotated[list[int], Field(max_length=0)],
    ),
]
VALUES = [
    *(None, True, 0, 1, 2**63, -0.0, float("nan"), "a", " é", Colour.RED, b"\xff", UUID(int=1)),
    *(date.min, MOMENT, MOMENT.replace(tzinfo=None), MOMENT.replace(tzinfo=None, year=1)),
    *(MOMENT.replace(fold=1), MOMENT.astimezone(timezone(timedelta(hours=1)))),
    *(Point(), Point.model_construct(x=True), Point().model_copy(update={"y": 1})),
    *([], [1], (1,), [1.0], [Point()], {"a": 1}, {"a": 0.5}, {UUID(int=1): 1}, {date.min: 1}),
    {Point(): 1},
]


def trusted_values(hint, base=BaseModel):
    """Return the values that are trusted in such a field, and check that each one survives."""
    kind, trusted = create_model("Model", __base__=base, held=(hint, ...)), []
    schema = Schema(list[kind])
    for value in VALUES:
        if schema.fits_exactly(models := [kind.model_construct(held=value)]):
            assert repr(vars(schema.decode(encode(models))[0])) == repr({"held": value}), hint
            trusted.append(value)
    return trusted


@pytest.mark.parametrize("hint", PLAIN, ids=str)
def test_a_plain_model_is_trusted_with_some_values(hint):
    assert trusted_values(hint)


def test_no_other_model_is_trusted():
    assert not any(map(trusted_values, OTHERS))
    for hint, base in product((str, int), (Upper, Checked, Initialized, Finished, Overridden)):
        assert not trusted_values(hint, base)


@pytest.mark.parametrize("hint, value", [(dict[Point, int], {Point(): 1}), (set[Point], {Point()})])
def test_a_plain_model_can_be_a_key(hint, value):
    assert Schema(hint).fits_exactly(value)
    assert Schema(hint).decode(encode(value)) == value


class Plane:
    points: list[Point] = []  # noqa: RUF012

    @command
    def add(self) -> list[str]:
        self.points.append(Point())
        return sorted(self.points[0].model_fields_set)


@pytest.mark.anyio
async def test_the_fields_of_a_saved_model_count_as_set_as_after_a_restart():
    node = await Replica.open(Plane, on_leader=True)
    results = [await node.call("add", sequence=number) for number in (1, 2)]
    assert [msgspec.msgpack.decode(one.value) for one in results] == [[], ["x"]]
