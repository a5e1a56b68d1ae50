"""Record the clusters of a release: `python -m tests.huffleraft.stored_clusters.record CHECKOUT`.

The nodes run the code in CHECKOUT, with the libraries of this interpreter. Releases before 0.3.0
also need Starlette. In the end, only n1 has stored the result of the latest writes. The others have
to apply them again, so equal hashes show that a later release gives them the same meaning.
"""

import json
import subprocess
import sys
import tarfile
import tempfile
import time
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote

HERE = Path(__file__).parent
COMMAND = (sys.executable, "-m", "huffleraft")
COORDINATION_SINCE = 4

ADDRESSES = {f"n{number}": f"127.0.0.1:{21100 + number}" for number in (1, 2, 3)}
"""The stored nodes will look for each other here, so no other test may be given these ports."""


def request(address, method, path, body=None, headers=None):
    connection = HTTPConnection(address, timeout=30)
    connection.request(method, path, body, headers or {})
    response = connection.getresponse()
    data = response.read()
    connection.close()
    assert response.status in (200, 201, 204, 412, 422), (path, response.status, data)
    return json.loads(data) if data else None


def wait_for(condition):
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with suppress(OSError):
            if found := condition():
                return found
        time.sleep(0.02)
    raise TimeoutError


@contextmanager
def killed_afterwards(checkout, root, *options):
    """Run three nodes, and yield the address of the leader."""
    members = ",".join(f"{node}={address}" for node, address in ADDRESSES.items())
    serve = (*COMMAND, "serve", "--bootstrap", members, "--snapshot-entries", "30", *options)
    nodes = [
        subprocess.Popen(
            [*serve, "--id", node, "--listen", address, "--data-dir", root / node],
            cwd=checkout,
            env={"PYTHONPATH": str(HERE)},
        )
        for node, address in ADDRESSES.items()
    ]
    try:
        for address in ADDRESSES.values():
            leader = wait_for(lambda at=address: request(at, "GET", "/v1/status")["leader"])
        yield ADDRESSES[leader]
    finally:
        for node in nodes:
            node.kill()
            node.wait()


def back_up(checkout, leader, file):
    backup = [*COMMAND, "cluster", "backup", file, "--endpoints", leader]
    subprocess.run(backup, cwd=checkout, check=True)


def final_hash(leader):
    """Return the hash of n1's final state. Computing it makes n1 store that state."""
    index = request(leader, "GET", "/v1/status")["commit_index"]
    wait_for(lambda: request(ADDRESSES["n1"], "GET", "/v1/status")["last_applied"] >= index)
    return request(ADDRESSES["n1"], "GET", "/v1/status?hash=true")["hash"]


def list_keys(leader):
    page = request(leader, "GET", "/v1/kv?values=true&limit=1000")
    return {one["key"]: [one["value"], one["version"], one["index"]] for one in page["keys"]}


def write_keys(leader, level, prefix, count):
    for number in range(count):
        value = bytes([number, 0, 255]) * number
        request(leader, "PUT", f"/v1/kv/{quote(f'{prefix}/ä{number % 9}', safe='')}", value)
    request(leader, "DELETE", f"/v1/kv/{quote(f'{prefix}/ä4', safe='')}")
    request(leader, "PUT", "/v1/kv/shared", prefix.encode())
    if level >= COORDINATION_SINCE:
        put = {"do": "put", "key": f"{prefix}/leased", "value": "eA==", "ttl": 1_000_000}
        steps = [put, {"do": "add", "key": "counter", "amount": 5}]
        request(leader, "POST", "/v1/transactions", json.dumps({"then": steps}))


def record_keys(checkout, root):
    with killed_afterwards(checkout, root / "keys") as leader:
        level = request(leader, "GET", "/v1/status").get("level", 1)
        facts = {"level": level}
        write_keys(leader, level, "early", 30)
        if level >= COORDINATION_SINCE:
            back_up(checkout, leader, root / "keys.backup")
            facts["backed_up_keys"] = list_keys(leader)
        write_keys(leader, level, "late", 10)
        session = request(leader, "POST", "/v1/sessions")["session"]
        stamp = {"Huffleraft-Session": session, "Huffleraft-Sequence": 1}
        request(leader, "PUT", "/v1/kv/once", b"once", stamp)
        facts |= {"session": session, "keys": list_keys(leader)}
        return facts | {"keys_hash": final_hash(leader)}


def book(leader, amounts):
    for amount in amounts:
        request(leader, "POST", "/v1/call/book", json.dumps([f"ä{amount % 3}", amount]))
    return request(leader, "POST", "/v1/call/everything", b"[]")


def record_ledger(checkout, root):
    with killed_afterwards(checkout, root / "ledger", "--machine", "ledger:Ledger") as leader:
        facts = {"backed_up_ledger": book(leader, range(32))}
        back_up(checkout, leader, root / "ledger.backup")
        facts["ledger"] = book(leader, range(-4, 3))
        return facts | {"ledger_hash": final_hash(leader)}


def main(checkout):
    with tempfile.TemporaryDirectory() as folder:
        root = Path(folder)
        facts = record_keys(checkout, root)
        if facts["level"] >= COORDINATION_SINCE:
            facts |= record_ledger(checkout, root)
        (root / "expected.json").write_text(json.dumps(facts))
        with tarfile.open(HERE / f"version-{facts['level']}.tar.xz", "x:xz") as archive:
            for child in sorted(root.iterdir()):
                archive.add(child, child.name)


if __name__ == "__main__":
    main(sys.argv[1])
