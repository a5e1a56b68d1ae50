"""The stores that come from conda-forge."""

import os

from tests.end_to_end.targets.cases import Release
from tests.end_to_end.targets.install import install_release

FILES = {
    "etcd_early_reply": (Release("etcd", "3.4.16"), "bin/etcd"),
    "leveldb_full_disk": (Release("leveldb", "1.23"), "lib/libleveldb.so.1"),
    "mosquitto_full_disk": (Release("mosquitto", "2.0.20"), "sbin/mosquitto"),
}


def installed(case):
    """Return the program or the library of *case*. Raise ValueError if it cannot be installed."""
    release, name = FILES[case]
    path = release.folder.absolute() / name
    if not path.exists() and (problem := install_release(release)):
        raise ValueError(problem)
    return path


def provide(case):
    """Let the example *case* find its store, in this process and its children."""
    if case == "leveldb_full_disk":
        os.environ["LEVELDB"] = str(installed(case))
    elif case == "mosquitto_full_disk":
        folder = installed(case).parents[1]
        os.environ["PATH"] = f"{folder}/sbin:{folder}/bin:{os.environ['PATH']}"
