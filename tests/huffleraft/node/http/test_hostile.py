"""Schemathesis sends a real node requests that its OpenAPI document allows, and ones it forbids.

Only two checks are off. The first counts 503 and 504 as failures, although a node may return them;
a 500 is undocumented, so it still fails. The second requires valid requests to be accepted, but
OpenAPI cannot express that the two session headers must come together. Watches are excluded,
because their responses never finish.
"""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from huffleraft.node.http.openapi.components import CLUSTER, SEEN
from tests.huffleraft.node.http.documented import operations
from tests.support.nodes import alone, ask, stop
from tests.support.seed import SEED, seed_on_failure

EXAMPLES = 30

CONFIG = """
[checks.negative_data_rejection]
expected-statuses = ["400", "413", "431"]
"""
"""The statuses for invalid requests. A key that is too long may make the head too large."""

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]


def test_a_node_sends_only_documented_responses(tmp_path: Path) -> None:
    (tmp_path / "attack.toml").write_text(CONFIG)
    with alone(tmp_path / "data") as (running, address):
        document = json.loads(ask("GET", f"http://{address}/v1/openapi.json")[1])
        for path, method in operations():
            # With a random identity or position, a request is refused before it reaches its route.
            for header in (CLUSTER, SEEN):
                document["paths"][path][method.lower()]["parameters"].remove(header)
        (tmp_path / "openapi.json").write_text(json.dumps(document))
        attack = subprocess.run(
            [
                *(
                    Path(sys.executable).with_name("schemathesis"),
                    "--config-file",
                    "attack.toml",
                    "run",
                ),
                *("openapi.json", "--url", f"http://{address}"),
                *("--exclude-path", "/v1/watch"),
                *("--exclude-checks", "not_a_server_error,positive_data_acceptance"),
                *("--max-examples", str(EXAMPLES), "--seed", str(SEED), "--no-color"),
            ],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            check=False,
        )

        with seed_on_failure(".ci/run hostile"):
            assert attack.returncode == 0, f"{attack.stdout}\n{attack.stderr}"
        attacked = len(operations()) - 1  # all but watches
        assert f"Tested: {attacked}" in attack.stdout, attack.stdout
        assert ask("PUT", f"http://{address}/v1/kv/a", b"1")[0] == 200
        stop(running)
    assert "Traceback" not in running.report()
