"""Mosquitto 2.0: on a full disk, an empty file replaces the database.

Put `mosquitto`, `mosquitto_pub` and `mosquitto_sub` on the PATH.

Mosquitto saves its database to `mosquitto.db.new`, ignores the results of `fflush` and `fsync`, and
renames that file over the good one. Retained messages that were saved earlier are then lost. The
source of 2.1.0 checks both results.
"""

import os
import subprocess
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from jepsen_lite import crash_test

# With "user root", the broker keeps the user that started it.
SETTINGS = "listener 0 {}\nallow_anonymous true\npersistence true\nuser root\n"

# With HOME or XDG_CONFIG_HOME, the clients would read the user's own options, such as a broker.
VARIABLES = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH") if name in os.environ}

errors = "ENOSPC"


@contextmanager
def serving():
    """Yield the socket of a broker, which saves its database when it is stopped."""
    with TemporaryDirectory() as folder:
        socket, settings = Path(folder, "socket"), Path(folder, "settings")
        settings.write_text(SETTINGS.format(socket), "utf-8")
        with subprocess.Popen(["mosquitto", "-c", settings], stderr=subprocess.PIPE) as broker:
            try:
                assert any(line.endswith(b" running\n") for line in broker.stderr), "no start"
                yield socket
            finally:
                broker.terminate()
                broker.communicate()


def retain(topic):
    with serving() as socket:
        options = ["--unix", socket, "--retain", "-q", "1", "-t", topic, "-m", "kept"]
        subprocess.run(["mosquitto_pub", *options], env=VARIABLES, check=True)


def setup():
    retain("old")


def run():
    retain("new")


def check(_acknowledged):
    with serving() as socket:
        command = ["mosquitto_sub", "--unix", socket, "-t", "old", "-C", "1", "-W", "2"]
        found = subprocess.run(command, env=VARIABLES, capture_output=True, check=False).stdout
    assert found == b"kept\n", "lost the old retained message"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup, errors=errors))
