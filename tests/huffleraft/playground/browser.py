"""Starts Chromium and the two kinds of server for the playground's tests."""

from __future__ import annotations

import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

CHROMIUM = shutil.which("chromium")


@contextmanager
def chromium() -> Iterator[Any]:
    """Yield Playwright's `Browser` for the Chromium on the PATH. It reaches only loopback."""
    from playwright.sync_api import sync_playwright  # noqa: PLC0415  # an optional extra

    if CHROMIUM is None:
        raise FileNotFoundError("chromium is not on the PATH (Debian: apt install chromium)")
    options = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server"]
    options += ["--disable-gpu", "--disable-software-rasterizer"]  # emulating a GPU is slow
    with (
        sync_playwright() as playwright,
        closing(playwright.chromium.launch(executable_path=CHROMIUM, args=options)) as browser,
    ):
        yield browser


@contextmanager
def local_playground() -> Iterator[str]:
    """Run `huffleraft playground`, and yield its address."""
    command = [sys.executable, "-m", "huffleraft", "playground", "--port", "0", "--no-browser"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            yield process.stdout.readline().split()[-1]
        finally:
            process.terminate()


@contextmanager
def static_site(folder: Path) -> Iterator[str]:
    """Serve the files in *folder* on loopback, and yield the address."""
    with _Server(("127.0.0.1", 0), partial(_Handler, directory=folder)) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.05])
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}/"
        finally:
            server.shutdown()
            thread.join()


class _Server(ThreadingHTTPServer):
    request_queue_size = 64  # a browser asks for all of a page's modules at once

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class _Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_: Any) -> None:
        """Log nothing."""
