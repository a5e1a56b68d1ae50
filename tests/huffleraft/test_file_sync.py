"""Where `F_FULLFSYNC` exists, a sync falls back to `fsync` only if the file system lacks it."""

import errno
import os
from unittest.mock import Mock

import pytest

from huffleraft.system import file_sync


@pytest.fixture
def system(monkeypatch):
    system = Mock(F_FULLFSYNC=51)
    monkeypatch.setattr(file_sync, "fcntl", system)
    monkeypatch.setattr(file_sync, "os", system)
    return system


def test_a_full_sync_replaces_fsync(system):
    file_sync.sync_file(7)

    system.fcntl.assert_called_once_with(7, 51)
    system.fsync.assert_not_called()


@pytest.mark.parametrize("number", [errno.ENOTSUP, errno.ENOTTY, errno.EINVAL])
def test_an_unsupported_full_sync_falls_back_to_fsync(system, number):
    system.fcntl.side_effect = OSError(number, os.strerror(number))

    file_sync.sync_file(7)

    system.fsync.assert_called_once_with(7)


@pytest.mark.parametrize("number", [errno.EIO, errno.ENOSPC])
def test_a_failed_full_sync_is_raised(system, number):
    system.fcntl.side_effect = OSError(number, os.strerror(number))

    with pytest.raises(OSError, match=os.strerror(number)):
        file_sync.sync_file(7)
