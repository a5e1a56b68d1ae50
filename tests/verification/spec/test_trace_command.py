"""`huffleraft spec trace`, and what it says of traces that are wrong or are none."""

import json
from pathlib import Path

import pytest

from huffleraft.spec.tools import Tools
from tests.verification.spec.test_commands import told
from tests.verification.trace_check.recording import record

pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def trace(tmp_path: Path) -> Path:
    """The traces of a cluster, a file for each node."""
    for line in record(0).splitlines():
        folder = tmp_path / json.loads(line)["node"]
        folder.mkdir(exist_ok=True)
        with (folder / "trace.jsonl").open("a") as file:
            file.write(f"{line}\n")
    return tmp_path


@pytest.mark.deep
def test_the_traces_of_a_cluster_are_merged_and_followed_in_pieces(
    trace: Path, tlc: Tools, capsys: pytest.CaptureFixture[str]
) -> None:
    assert tlc.jar.exists()

    out, _ = told(capsys, 0, "trace", trace, "--most", "50")

    assert out.endswith("3 of 3 traces accepted, 144 lines\n")


@pytest.mark.deep
def test_a_trace_that_is_not_allowed_is_explained(
    trace: Path, tlc: Tools, capsys: pytest.CaptureFixture[str]
) -> None:
    assert tlc.jar.exists()
    for file in trace.rglob("trace.jsonl"):
        file.write_text(file.read_text().replace('"commit_index":2,', '"commit_index":1,', 1))

    out, err = told(capsys, 1, "trace", trace)

    assert "commit_index: recorded 1, expected 2" in out
    assert err == "huffleraft: the specification does not allow 1 of 1 traces\n"


@pytest.mark.deep
def test_too_few_traces_are_no_success(
    trace: Path, tlc: Tools, capsys: pytest.CaptureFixture[str]
) -> None:
    assert tlc.jar.exists()

    _, err = told(capsys, 1, "trace", trace, "--at-least", "2")

    assert err == "huffleraft: expected at least 2 traces, but found 1\n"


def test_a_place_without_a_trace_is_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _, err = told(capsys, 1, "trace", tmp_path)
    assert "it contains no trace.jsonl file" in err

    _, err = told(capsys, 1, "trace", tmp_path / "none.jsonl")
    assert "it cannot be read: No such file or directory" in err
