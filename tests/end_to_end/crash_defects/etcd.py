"""A single etcd server. Release 3.4.16 replies before it syncs its log, and 3.4.23 does not.

Slow syncs reveal that. The test installs the old release from conda-forge, and takes the other
`etcd` from `build/programs` or the `PATH`.
"""

import json
import shutil
import socket
import subprocess
import sys
import time
from base64 import b64encode
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path

from tests.end_to_end.crash_defects.releases import installed

VALUE = b64encode(b"value" * 20).decode()


def fixed_etcd():
    if program := shutil.which("build/programs/etcd") or shutil.which("etcd"):
        return Path(program).absolute()
    raise ValueError("it needs Debian's etcd-server, which .ci/programs unpacks")


ETCDS = {"etcd_early_reply": lambda: installed("etcd_early_reply"), "etcd": fixed_etcd}


class Etcd:
    def __init__(self, program):
        self.program = program

    def setup(self):
        with self.serving() as port:
            request(port, "put", "0", value=VALUE)

    def run(self):
        with self.serving() as port:
            for key in "1234":
                request(port, "put", key, value=VALUE)
                time.sleep(0.1)  # A slow client hides the defect, unless the sync is slower.
                print(key)
            request(port, "range", "0")  # This waits for the last sync.

    def check(self, acknowledged):
        with self.serving() as port:
            for key in ("0", *acknowledged):
                found = request(port, "range", key).get("kvs", [])
                assert [entry["value"] for entry in found] == [VALUE], "lost a key"

    @contextmanager
    def serving(self):
        """Yield the port of a server that is ready, and kill it afterwards."""
        with socket.socket() as reservation:  # It keeps parallel checks from taking the port.
            reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reservation.bind(("127.0.0.1", 0))
            port = reservation.getsockname()[1]
            command = [
                self.program,
                "--data-dir=db",
                f"--listen-client-urls=http://127.0.0.1:{port}",
                f"--advertise-client-urls=http://127.0.0.1:{port}",
                "--listen-peer-urls=http://127.0.0.1:0",
                "--heartbeat-interval=20",
                "--election-timeout=100",
            ]
            with subprocess.Popen(command, stdout=sys.stderr) as server:
                try:
                    wait_until_ready(server, port)
                    yield port
                finally:
                    server.kill()


def wait_until_ready(server, port):
    while server.poll() is None:
        with suppress(ConnectionError):
            request(port, "range", "0")
            return
        time.sleep(0.02)
    raise AssertionError("etcd does not start")


def request(port, operation, key, **fields):
    body = json.dumps({"key": b64encode(key.encode()).decode(), **fields})
    with closing(HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("POST", f"/v3/kv/{operation}", body)
        response = connection.getresponse()
        if response.status != 200:
            raise ConnectionError(response.read().decode())
        return json.load(response)
