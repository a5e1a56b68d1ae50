"""Random requests with overlapping ranges, nested transactions, and revoked leases."""

from __future__ import annotations

from random import Random

from tests.huffleraft.node.http.etcd.scripts import Document, Recorder, b

KEYS = ("a", "a/", "a/b", "ab", "b", "ä", "c")
ENDS = (*KEYS, "a0", "\0", "zz", b"\xff")
LEASES = (7, 8, 9)


class RandomRequests:
    """Generates requests for etcd's API from a seed."""

    def __init__(self, seed: int) -> None:
        self._rng = Random(seed)

    def _maybe(self, probability: float, **fields: object) -> Document:
        return fields if self._rng.random() < probability else {}

    def _keys(self) -> Document:
        end = self._maybe(0.6, range_end=b(self._rng.choice(ENDS)))
        return {"key": b(self._rng.choice(KEYS)), **end}

    def range(self) -> Document:
        rng = self._rng
        return {
            **self._keys(),
            **self._maybe(0.3, limit=rng.randint(0, 3)),
            **self._maybe(0.3, sort_order=rng.choice(("NONE", "ASCEND", "DESCEND"))),
            **self._maybe(0.3, sort_target=rng.choice(("KEY", "CREATE", "MOD", "VALUE"))),
            **self._maybe(0.2, keys_only=True),
            **self._maybe(0.2, count_only=True),
        }

    def put(self) -> Document:
        # All values differ, because equal ones could be sorted in any order.
        value = {"value": b(str(self._rng.getrandbits(64)))}
        return {
            "key": b(self._rng.choice(KEYS)),
            **(self._maybe(0.1, ignore_value=True) or value),
            **(self._maybe(0.1, ignore_lease=True) or self._maybe(0.2, lease=self._lease())),
            **self._maybe(0.2, prev_kv=True),
        }

    def delete(self) -> Document:
        return {**self._keys(), **self._maybe(0.4, prev_kv=True)}

    def _lease(self) -> int:
        return self._rng.choice(LEASES)

    def _compare(self) -> Document:
        of = self._rng.choice(
            (
                {"target": "VERSION", "version": self._rng.randint(0, 3)},
                {"target": "CREATE", "create_revision": 0},
                {"target": "VALUE", "value": b(str(self._rng.randint(1, 9)))},
                {"target": "LEASE", "lease": self._rng.choice((0, *LEASES))},
            )
        )
        results = ("EQUAL", "GREATER", "LESS", "NOT_EQUAL")
        return {**self._keys(), **of, **self._maybe(0.7, result=self._rng.choice(results))}

    def txn(self, depth: int = 0) -> Document:
        def several(most: int) -> range:
            return range(self._rng.randint(0, most))

        return {
            "compare": [self._compare() for _ in several(2)],
            "success": [self._operation(depth) for _ in several(3)],
            "failure": [self._operation(depth) for _ in several(3)],
        }

    def _operation(self, depth: int) -> Document:
        match self._rng.choices(("range", "put", "delete", "txn"), (6, 7, 4, 3))[0]:
            case "range":
                return {"request_range": self.range()}
            case "put":
                return {"request_put": self.put()}
            case "txn" if depth < 2:
                return {"request_txn": self.txn(depth + 1)}
            case _:
                return {"request_delete_range": self.delete()}

    def request(self) -> tuple[str, Document]:
        """Return the route and the body of the next request."""
        match self._rng.choices(
            ("range", "put", "delete", "txn", "grant", "revoke"), (5, 6, 2, 5, 1, 1)
        )[0]:
            case "range":
                return "kv/range", self.range()
            case "put":
                return "kv/put", self.put()
            case "delete":
                return "kv/deleterange", self.delete()
            case "txn":
                return "kv/txn", self.txn()
            case "grant":
                return "lease/grant", {"TTL": 600, "ID": self._lease()}
            case _:
                return "lease/revoke", {"ID": self._lease()}


async def random_requests(ask: Recorder) -> None:
    requests = RandomRequests(2)
    for _ in range(300):
        path, body = requests.request()
        await ask(path, **body)
