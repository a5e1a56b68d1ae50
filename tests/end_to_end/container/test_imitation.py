"""The imitated container refuses what Docker refuses, so that a test in it proves something."""

import pytest

from tests.support.container import CAPABILITIES, LEFT_PROCESSES

pytestmark = pytest.mark.full


@pytest.mark.parametrize("as_root", [False, True])
def test_fuse_mounts_and_namespaces_are_refused(shell, as_root):
    for command, error in {
        "cat /dev/fuse": "No such file",
        "cat /dev/net/tun": "No such file",
        "unshare --user true": "not permitted",
        "unshare --mount true": "not permitted",
        "unshare --net true": "not permitted",
        "mount -t tmpfs none .": "permission denied" if as_root else "superuser",
    }.items():
        done = shell(command, as_root)
        assert done.returncode != 0
        assert error in done.stderr


@pytest.mark.parametrize("as_root, capabilities", [(False, 0), (True, CAPABILITIES)])
def test_only_root_has_capabilities(shell, as_root, capabilities):
    user, _, effective = shell("id -u; grep CapEff /proc/self/status", as_root).stdout.split()
    assert (user == "0", int(effective, 16)) == (as_root, capabilities)


@pytest.mark.parametrize(
    "command, code", [("exit 3", 3), ("setsid --fork true | cat", LEFT_PROCESSES)]
)
def test_even_a_dead_orphan_is_reported(shell, command, code):
    assert shell(command).returncode == code
