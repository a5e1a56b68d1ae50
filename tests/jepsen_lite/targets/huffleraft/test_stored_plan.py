"""A simulation gets its parameters in the stored form, which must lose none of them."""

from dataclasses import fields, replace

import pytest

from jepsen_lite.targets.huffleraft.plan import Plan, from_stored, to_stored

OTHER_VALUES = {
    "bool": True,
    "int": 3,
    "float": 7.5,
    "str": "ext4",
    "tuple[str, ...]": ("kill",),
}


@pytest.mark.parametrize("field", fields(Plan), ids=lambda field: field.name)
def test_each_field_survives_the_round_trip(field):
    value = OTHER_VALUES[field.type.removesuffix(" | None")]
    plan = replace(Plan(seed=1), **{field.name: value})

    assert to_stored(from_stored(plan)) == plan != Plan(seed=1)
