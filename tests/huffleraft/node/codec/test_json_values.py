"""The count of JSON values, compared with a walk over the decoded document."""

import json
from random import Random

import pytest

from huffleraft.errors import BadRequest
from huffleraft.node.codec import json_values
from tests.support.seed import SEED, seed_on_failure


def generate(rng: Random, depth: int = 0) -> object:
    def text() -> str:
        return "".join(rng.choices('"\\,[{:ä\n', k=rng.randrange(6)))

    size = range(rng.randrange(5))
    match rng.randrange(4 if depth < 4 else 2):
        case 0:
            return rng.choice([None, True, 1, -2.5])
        case 1:
            return text()
        case 2:
            return [generate(rng, depth + 1) for _ in size]
        case _:
            return {text(): generate(rng, depth + 1) for _ in size}


def count(document: object) -> int:
    if isinstance(document, dict):
        document = list(document.values())
    return 1 + (sum(map(count, document)) or 1) if isinstance(document, list) else 1


def test_the_limit_is_exact_whatever_the_strings_hold(monkeypatch: pytest.MonkeyPatch) -> None:
    rng = Random(SEED)
    with seed_on_failure(f"pytest {__file__}"):
        for _ in range(500):
            document = generate(rng)
            text = json.dumps(document, ensure_ascii=rng.random() < 0.5).encode()
            monkeypatch.setattr(json_values, "JSON_VALUES_MAX", count(document))
            json_values.check_value_count(text)
            monkeypatch.setattr(json_values, "JSON_VALUES_MAX", count(document) - 1)
            with pytest.raises(BadRequest, match="JSON values"):
                json_values.check_value_count(text)
