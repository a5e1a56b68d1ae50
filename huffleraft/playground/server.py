"""Serves the playground's page and its engine on loopback.

Any web page that the user visits can make the browser send requests to loopback. The server
therefore checks `Host`, which defeats DNS rebinding, and `Origin`, which identifies other pages.
"""

from __future__ import annotations

import re
import sys
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer
from typing import Any, Final

from huffleraft.playground.api import handle

STATIC: Final = Path(__file__).parent / "static"

MAX_REQUEST_BYTES: Final = 4 << 20

# Any port is allowed, so that the page also works through `ssh -L`.
_LOOPBACK: Final = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:\d{1,5})?", re.IGNORECASE)
_JSON: Final = "application/json"
_TYPES: Final = {
    ".html": "text/html; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}
_HEADERS: Final = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": "default-src 'self'; base-uri 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
}


class PlaygroundServer(ThreadingHTTPServer):
    """An HTTP server on 127.0.0.1. Port 0 picks a free port."""

    request_queue_size = 64  # a browser asks for all of the page's modules at once
    allow_reuse_address = sys.platform != "win32"  # there, it would let two servers share a port

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.engine_lock = threading.Lock()
        """Held during each call of the engine, because a bug changes the core for all threads."""
        self.files = {
            f"/{path.name}": (_TYPES[path.suffix], path.read_bytes())
            for path in STATIC.iterdir()
            if path.suffix in _TYPES
        }
        self.files["/"] = self.files["/index.html"]
        self.files["/config.json"] = _JSON, b"{}"

    @property
    def url(self) -> str:
        """The address of the page."""
        return f"http://127.0.0.1:{self.server_address[1]}/"

    def server_bind(self) -> None:
        """Bind the socket. The base class would also look up its name, which can hang offline."""
        TCPServer.server_bind(self)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print an exception from a request, unless the browser merely closed the connection."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: PlaygroundServer
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True  # the body would otherwise wait 40 ms after the headers
    timeout = 60

    def do_GET(self) -> None:
        if self._refuse_other_sites():
            return
        if file := self.server.files.get(self.path.partition("?")[0]):
            self._respond(HTTPStatus.OK, *file)
        else:
            self._refuse(HTTPStatus.NOT_FOUND, "There is no such file.")

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        if self._refuse_other_sites():
            return
        length = self.headers.get("Content-Length", "")
        if self.path != "/api":
            self._refuse(HTTPStatus.NOT_FOUND, "Requests go to /api.")
        elif self.headers.get_content_type() != _JSON:
            self._refuse(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"The request must be {_JSON}.")
        elif not re.fullmatch(r"[0-9]{1,18}", length):
            self._refuse(HTTPStatus.LENGTH_REQUIRED, "The request needs a Content-Length.")
        elif int(length) > MAX_REQUEST_BYTES:
            self._refuse(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "The script is too long.")
        else:
            request = self.rfile.read(int(length)).decode("utf-8", "replace")
            try:
                with self.server.engine_lock:
                    response = handle(request)
            except Exception:
                self._refuse(HTTPStatus.INTERNAL_SERVER_ERROR, "The playground has a fault.")
                raise  # `handle_error` prints it
            self._respond(HTTPStatus.OK, _JSON, response.encode())

    def _refuse_other_sites(self) -> bool:
        """Refuse a request that does not come from our own page. Return whether it was refused."""
        host, origin = self.headers.get("Host", ""), self.headers.get("Origin")
        if not _LOOPBACK.fullmatch(host):
            self._refuse(HTTPStatus.FORBIDDEN, f"Open the playground at {self.server.url}")
        elif origin not in (None, f"http://{host}"):
            self._refuse(HTTPStatus.FORBIDDEN, "Other sites may not use the playground.")
        else:
            return False
        return True

    def _refuse(self, status: HTTPStatus, message: str) -> None:
        self.close_connection = True  # the request's body may not have been read
        self._respond(status, "text/plain; charset=utf-8", f"{message}\n".encode())

    def _respond(self, status: HTTPStatus, content_type: str, body: bytes) -> None:
        self.send_response(status)
        headers = {**_HEADERS, "Content-Type": content_type, "Content-Length": str(len(body))}
        if content_type == _TYPES[".svg"]:  # The book's pictures contain their own styles.
            headers["Content-Security-Policy"] += "; style-src 'unsafe-inline'"
        if self.close_connection:
            headers["Connection"] = "close"
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        """Log nothing, so that the page's address stays visible in the terminal."""
