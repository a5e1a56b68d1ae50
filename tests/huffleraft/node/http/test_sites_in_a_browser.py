"""In Chromium, the page of another origin can neither read nor change a node's keys."""

import json
import shutil
import subprocess
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from tests.huffleraft.node.http.callers import CERTIFIED
from tests.huffleraft.node.http.test_sites import open_node
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.test_credentials import tls
from tests.support.browser import browse

pytestmark = pytest.mark.full

VALUE = b"PASSWORD = 'hunter2'"

PAGE = """<body><script src="NODE/v1/kv/settings"></script><script>
fetch("NODE/v1/transactions", {
  method: "POST", mode: "no-cors", credentials: "include",
  body: '{"then": [{"do": "delete", "key": "settings"}]}',
}).finally(() => document.body.append(["the page has", window.PASSWORD ?? "nothing"].join(" ")));
</script>"""

NAMES = "--host-resolver-rules=MAP n1.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"


def visit(folder, url):
    return browse(folder, NAMES, "--virtual-time-budget=5000", "--dump-dom", url).stdout


@contextmanager
def other_site(folder, node_url):
    (folder / "index.html").write_text(PAGE.replace("NODE", node_url))
    handler = partial(SimpleHTTPRequestHandler, directory=folder)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def require_safe(folder, node, node_url):
    node.set("settings", VALUE)
    assert "settings" in visit(folder, f"{node_url}/v1/kv"), "the user must be able to read"
    with other_site(folder, node_url) as url:
        assert "the page has nothing" in visit(folder, url)
    assert node.get("settings").value == VALUE


def test_over_plain_http_where_the_browser_does_not_say_who_asks(tmp_path):
    with open_node(host_names=["n1.test"]) as node:
        require_safe(tmp_path, node, f"http://{node.address.replace('127.0.0.1', 'n1.test')}")


def install_certificate(home, files):
    """Make the browser trust the cluster's CA, and present the certificate without asking."""
    (store := home / ".pki/nssdb").mkdir(parents=True)
    for command in [
        f"certutil -d sql:{store} -N --empty-password",
        f"certutil -d sql:{store} -A -n ca -t C,, -i {files.authority}",
        f"openssl pkcs12 -export -in {files.certificate} -inkey {files.key} -out p -passout pass:x",
        f"pk12util -d sql:{store} -i p -W x",
    ]:
        subprocess.run(command.split(), cwd=home, check=True, capture_output=True)
    choice = {"auto_select_certificate": {"*,*": {"setting": {"filters": [{}]}}}}
    (profile := home / "profile/Default").mkdir(parents=True)
    preferences = {"profile": {"content_settings": {"exceptions": choice}}}
    (profile / "Preferences").write_text(json.dumps(preferences))


@pytest.mark.skipif(not shutil.which("pk12util"), reason="needs pk12util, from libnss3-tools")
def test_with_the_certificate_of_an_admin(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    install_certificate(tmp_path, certificates.client("backup.example"))
    (rules := tmp_path / "access.toml").write_text(CERTIFIED)
    with open_node(tls=tls(certificates.node()), access=rules) as node:
        require_safe(tmp_path, node, f"https://{node.address}")
