"""`/metrics` reports what happened, as `docs/operate/monitoring.md` documents."""

import re
import subprocess
from pathlib import Path
from shutil import which

import anyio
import pytest
from prometheus_client import Metric
from prometheus_client.parser import text_string_to_metric_families

from huffleraft import RaftStore
from huffleraft.core import PreCandidate
from huffleraft.errors import NoLeader
from huffleraft.node.http.problems import Problem
from tests.huffleraft.node.http.router_client import Node
from tests.huffleraft.node.runtime.harness import Steps
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT
from tests.support.nodes import alone, ask
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio

ALERTS = Path(__file__).parents[4] / "docs" / "operate" / "alerts.yml"
DOCUMENT = Path(__file__).parents[4] / "docs" / "operate" / "monitoring.md"


def families(text: str) -> dict[str, Metric]:
    return {family.name: family for family in text_string_to_metric_families(text)}


async def scraped(node: Node) -> dict[str, Metric]:
    response = await node.ask("GET", "/metrics")
    assert response.status == 200
    assert response.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    return families(response.body.decode())


def value(family: Metric, suffix: str = "", **labels: str) -> float:
    """Return the value of the only sample of *family* with these labels."""
    (found,) = [
        sample.value
        for sample in family.samples
        if sample.labels == labels and sample.name == family.name + suffix
    ]
    return float(found)


async def test_requests_are_counted_by_operation_and_status() -> None:
    node = Node()
    for _ in range(3):
        await node.ask("PUT", "/v1/kv/a", b"1")
    await node.ask("GET", "/v1/kv/a")
    await node.ask("GET", "/v1/kv/missing")
    await node.ask("DELETE", "/v1/kv/a")
    await node.ask("POST", "/v1/kv/a")
    await node.ask("GET", "/v1/nowhere")
    node.store.error = NoLeader(100)
    await node.ask("PUT", "/v1/kv/a", b"1")
    node.router.problem(Problem(413, "too-large", "too large"))

    metrics = await scraped(node)

    requests = {
        (sample.labels["operation"], sample.labels["status"]): sample.value
        for sample in metrics["huffleraft_http_requests"].samples
    }
    assert requests == {
        ("set", "200"): 3,
        ("set", "503"): 1,
        ("get", "200"): 1,
        ("get", "404"): 1,
        ("delete", "204"): 1,
        ("other", "405"): 1,
        ("other", "404"): 1,
        ("other", "413"): 1,
    }
    latency = metrics["huffleraft_http_request_seconds"]
    assert value(latency, "_count", operation="set") == 3
    assert value(latency, "_count", operation="get") == 2
    assert 0 < value(latency, "_sum", operation="set") < 30


async def test_a_latency_counts_in_its_bucket_and_all_higher_ones() -> None:
    node = Node()
    counts = node.router._counts
    counts.count("set", 200, 0.001)
    counts.count("set", 200, 0.3)
    counts.count("set", 200, 60.0)
    counts.count("set", 503, 60.0)
    counts.count("get", 304, 0.1)
    counts.count("get", 412, 0.1)

    latency = (await scraped(node))["huffleraft_http_request_seconds"]

    assert value(latency, "_bucket", operation="set", le="0.001") == 1
    assert value(latency, "_bucket", operation="set", le="0.25") == 1
    assert value(latency, "_bucket", operation="set", le="0.5") == 2
    assert value(latency, "_bucket", operation="set", le="5.0") == 2
    assert value(latency, "_bucket", operation="set", le="+Inf") == 3
    assert value(latency, "_sum", operation="set") == pytest.approx(60.301)
    assert value(latency, "_count", operation="get") == 1


async def test_the_served_metrics_match_their_documentation() -> None:
    rows = re.findall(
        r"^\| `(\S+)` \| (\w+) \| ([\w, ]*?) ?\| (.+) \|$", DOCUMENT.read_text(), re.MULTILINE
    )
    documented = {
        name: (kind, set(filter(None, labels.split(", "))), meaning)
        for name, kind, labels, meaning in rows
    }
    node = Node()
    await node.ask("GET", "/v1/kv/a")

    served = {}
    for name, family in (await scraped(node)).items():
        labels = {label for sample in family.samples for label in sample.labels} - {"le"}
        name_ = f"{name}_total" if family.type == "counter" else name
        served[name_] = (family.type, labels, family.documentation)

    assert served == documented


async def test_alerts_use_only_metrics_that_are_served() -> None:
    node = Node()
    await node.ask("PUT", "/v1/kv/a", b"1")
    page = (await node.ask("GET", "/metrics")).body.decode()
    named = set(re.findall(r"\bhuffleraft_\w+", ALERTS.read_text()))
    assert named
    assert named <= set(re.findall(r"\bhuffleraft_\w+", page))


@pytest.mark.full
@pytest.mark.skipif(which("promtool") is None, reason="promtool is not installed")
@pytest.mark.parametrize(
    "command, file", [("check", ALERTS), ("test", Path(__file__).with_name("alerts_test.yml"))]
)
def test_promtool_accepts_the_alerts(command: str, file: Path) -> None:
    run = subprocess.run(
        ["promtool", command, "rules", str(file)], capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stdout + run.stderr


async def test_several_nodes_in_one_process_count_separately() -> None:
    first, second = Node(), Node()
    await first.ask("GET", "/v1/kv/a")

    assert (await scraped(first))["huffleraft_http_requests"].samples
    assert not (await scraped(second))["huffleraft_http_requests"].samples


@pytest.mark.long
def test_a_real_node_reports_its_role_indexes_and_disk_use(tmp_path: Path) -> None:
    with alone(tmp_path) as (_, address):
        assert ask("PUT", f"http://{address}/v1/kv/a", b"1")[0] == 200
        metrics = families(ask("GET", f"http://{address}/metrics")[1].decode())

    roles = {sample.labels["role"]: sample.value for sample in metrics["huffleraft_role"].samples}
    assert roles == {"follower": 0, "pre-candidate": 0, "candidate": 0, "leader": 1}
    (info,) = metrics["huffleraft_info"].samples
    assert info.labels["node"] == "n1"
    assert value(metrics["huffleraft_term"]) == 2
    assert value(metrics["huffleraft_boot"]) == 1
    assert value(metrics["huffleraft_commit_index"]) == 5
    assert value(metrics["huffleraft_applied_index"]) == 5
    assert value(metrics["huffleraft_log_entries"]) == 5
    assert value(metrics["huffleraft_campaigns"], "_total") == 1
    assert value(metrics["huffleraft_leader_changes"], "_total") == 1
    disk = {
        sample.labels["file"]: sample.value for sample in metrics["huffleraft_disk_bytes"].samples
    }
    assert disk["database"] > 0
    assert disk["write_ahead_log"] > 0


@pytest.mark.long
async def test_messages_between_nodes_are_counted(tmp_path: Path) -> None:
    """Only one of two initial members runs, so its message is dropped."""
    members = dict(zip(("n1", "n2"), free_addresses(2), strict=True))
    steps = Steps()
    opening = RaftStore.open(
        tmp_path,
        node_id="n1",
        bootstrap=members,
        settings=FAST,
        observe=steps,
        listen="127.0.0.1:0",
    )
    async with opening as store:
        with anyio.fail_after(TIMEOUT):
            await steps.until(lambda server: isinstance(server.role, PreCandidate))
        messages = store.local_api.facts().messages
    assert messages == {"sent": 0, "received": 0, "dropped": 1}
