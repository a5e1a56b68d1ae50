"""The parts of the comparison that need no mount. The guard is tested against a mock."""

import os

import pytest

from tests.end_to_end.ext4 import image
from tests.end_to_end.ext4.model import Model, can_leave
from tests.end_to_end.ext4.sequences import KNOWN, play

pytestmark = pytest.mark.long


@pytest.mark.parametrize("backing", ["ours", "another", "ours (deleted)", None])
def test_only_the_loop_device_of_the_image_is_shut_down(backing, tmp_path, monkeypatch):
    requests = []
    monkeypatch.setattr(image, "ioctl", lambda descriptor, *_: requests.append(descriptor))
    monkeypatch.setattr(image, "BLOCK_DEVICES", tmp_path)
    for name in ("ours", "another"):
        (tmp_path / name).touch()
    reader, writer = os.pipe()  # Even the real request could not harm a pipe.
    with os.fdopen(reader), os.fdopen(writer, "w"):
        device = os.fstat(reader).st_dev
        if backing:
            loop = tmp_path / f"{os.major(device)}:{os.minor(device)}" / "loop"
            loop.mkdir(parents=True)
            (loop / "backing_file").write_text(f"{tmp_path / backing}\n")
        if backing == "ours":
            image.shut_down(reader, tmp_path / "ours")
        else:
            with pytest.raises(image.NotOurImageError):
                image.shut_down(reader, tmp_path / "ours")

    assert requests == [reader] * (backing == "ours")


def test_the_search_finds_a_tail_of_zeros_but_no_impossible_state():
    model, old = play(KNOWN[0], Model()), b"\xff" * 100

    assert can_leave(model.disk, model.files() | {"a": old + bytes(100)})
    for impossible in (old[:99], bytes(200), old + bytes(101), old + bytes(99) + b"\1"):
        assert not can_leave(model.disk, model.files() | {"a": impossible})
