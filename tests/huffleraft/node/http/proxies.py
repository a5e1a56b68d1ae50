"""Reverse proxies that buffer responses: a small mock, and nginx with its default settings."""

import subprocess
import threading
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.support.ports import free_addresses

_BUFFER_BYTES = 4096


class _Handler(BaseHTTPRequestHandler):
    """Passes on only full buffers, unless the response has `X-Accel-Buffering: no`."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with suppress(OSError, HTTPException), closing(HTTPConnection(self.server.node)) as node:
            node.request(self.command, self.path, body, dict(self.headers))
            response = node.getresponse()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                if name.lower() not in ("connection", "transfer-encoding", "x-accel-buffering"):
                    self.send_header(name, value)
            self.end_headers()
            is_buffered = response.getheader("X-Accel-Buffering") != "no"
            while piece := (response.read if is_buffered else response.read1)(_BUFFER_BYTES):
                self.wfile.write(piece)

    do_GET = do_POST = forward  # noqa: N815  # `http.server` looks for these names


@contextmanager
def mock_proxy(node):
    """Yield the address of a mock proxy for the address *node*."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.node = node
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextmanager
def nginx(node, folder):
    """Yield the address of an nginx for the address *node*. Its files go to *folder*."""
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    (address,) = free_addresses(1)
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid pid; error_log stderr notice; events {{}}
        http {{
            access_log off; {" ".join(f"{kind}_temp_path {kind};" for kind in kinds)}
            server {{ listen {address}; location / {{ proxy_pass http://{node}; }} }}
        }}""")
    command = ["nginx", "-p", folder, "-c", "nginx.conf"]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as process:
        try:
            assert any(b" OS: " in line for line in process.stderr)  # logged once nginx listens
            yield address
        finally:
            process.kill()
