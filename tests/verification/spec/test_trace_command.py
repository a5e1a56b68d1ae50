"""`huffleraft spec trace`, and what it says of traces that are wrong or are none."""

import json
from pathlib import Path

import pytest

from huffleraft.errors import SpecificationWrong
from huffleraft.spec.tools import Tools
from huffleraft.spec.traces.clusters import read_clusters
from tests.verification.spec.test_commands import told
from tests.verification.trace_check.recording import record, write_files

pytestmark = pytest.mark.timeout(300)


@pytest.fixture(scope="module")
def text() -> str:
    return record(0)


@pytest.fixture
def files(text: str, tmp_path: Path) -> list[Path]:
    """The traces of a cluster, a file for each node."""
    return write_files(text, tmp_path)


def edit(file: Path, change) -> None:
    file.write_text("".join(change(file.read_text().splitlines(keepends=True))))


@pytest.mark.full
def test_the_traces_of_a_cluster_are_merged_and_followed_in_pieces(
    files: list[Path], tlc: Tools, capsys: pytest.CaptureFixture[str]
) -> None:
    assert tlc.jar.exists()

    out, _ = told(capsys, 0, "trace", *files, "--most", "50")

    assert out.endswith("n3.jsonl: steps of n1, n2, n3\n3 of 3 traces accepted, 144 lines\n")


@pytest.mark.full
def test_a_trace_that_is_not_allowed_is_explained_even_if_there_are_too_few(
    files: list[Path], tlc: Tools, capsys: pytest.CaptureFixture[str]
) -> None:
    assert tlc.jar.exists()
    for file in files:
        file.write_text(file.read_text().replace('"commit_index":2,', '"commit_index":1,', 1))

    out, err = told(capsys, 1, "trace", files[0].parent, "--at-least", "2")

    assert "commit_index: recorded 1, expected 2" in out
    assert "does not allow 1 of 1 traces; expected at least 2 traces, but found 1" in err


def test_files_and_folders_are_grouped_by_cluster(text: str, tmp_path: Path) -> None:
    def sizes(*places: Path) -> list[int]:
        return [len(steps) for steps in read_clusters(places).values()]

    files, others = (write_files(text, tmp_path / name) for name in "ab")
    size = len(text.splitlines())
    assert sizes(*files) == sizes(tmp_path / "a") == [size]
    assert sizes(tmp_path / "a", tmp_path / "b") == [size, size]
    with pytest.raises(SpecificationWrong, match=r"twice .* a separate directory for each"):
        sizes(*files, *others)

    for file in others:
        file.with_suffix("").mkdir()
        file.rename(file.with_suffix("") / "trace.jsonl")
    (tmp_path / "b" / "history.jsonl").write_text("{}\n")
    assert sizes(tmp_path / "b") == sizes(*(one.with_suffix("") for one in others)) == [size]


def with_fields(line: str, **fields: object) -> str:
    return json.dumps(json.loads(line) | fields, separators=(",", ":")) + "\n"


def after_a_run_without_a_trace(lines: list[str]) -> list[str]:
    return [lines[0], with_fields(lines[-1], boot=3, step=0)]


def with_a_late_clock(lines: list[str]) -> list[str]:
    return [with_fields(line, at=json.loads(line)["at"] + 30) for line in lines]


@pytest.mark.parametrize(
    "change, words",
    [
        (lambda _: [], "messages from n1, but no trace"),
        (lambda lines: lines[: len(lines) // 2], "the trace of n1 lacks messages"),
        (lambda lines: lines[len(lines) // 2 :], "begins after its first start"),
        (lambda lines: [with_fields(lines[-1], step=0)], "begins after its first start"),
        (lambda lines: lines[:5] + lines[6:], "lacks the lines before step 6"),
        (lambda lines: lines * 2, "twice or out of order"),
        (lambda lines: [lines[0].replace('"n3"', '"n4"'), *lines[1:]], "other initial members"),
        (lambda lines: [with_fields(lines[0], server={}), *lines[1:]], "a field is missing"),
        (after_a_run_without_a_trace, "ran without a trace before boot 3"),
        (with_a_late_clock, "on one machine"),
    ],
)
def test_an_incomplete_trace_has_no_verdict(
    files: list[Path], capsys: pytest.CaptureFixture[str], change, words: str
) -> None:
    edit(files[0], change)

    assert words in told(capsys, 3, "trace", files[0].parent)[1]


def test_a_message_that_a_running_node_never_sent_is_left_for_tlc(files: list[Path]) -> None:
    def forge(lines: list[str]) -> list[str]:
        place = next(at for at, line in enumerate(lines) if '"Received"' in line)
        event = json.loads(lines[place])["event"]
        event["message"]["term"] = 99
        return [*lines[:place], with_fields(lines[place], event=event), *lines[place + 1 :]]

    edit(files[0], forge)

    assert read_clusters(files)


def test_a_file_that_cannot_be_read_is_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _, err = told(capsys, 3, "trace", tmp_path / "none.jsonl")
    assert "it cannot be read: No such file or directory" in err
