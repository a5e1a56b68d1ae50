"""The page at `/v1/openapi.html` shows the whole document, with curl commands that work."""

import logging
import os
import re
import shlex
import shutil
from html import unescape
from pathlib import Path

import anyio
import pytest
from anyio import to_thread

from huffleraft.node.http.openapi.page import _text
from tests.huffleraft.node.http.documented import PATHS, operations, statuses
from tests.huffleraft.node.http.router_client import Node
from tests.huffleraft.node.http.server import open_server
from tests.support.browser import browse

pytestmark = pytest.mark.anyio


def visible_text(markup: str) -> str:
    """Return the text of *markup* that a reader sees."""
    return unescape(re.sub("<[^>]*>", "", markup))


async def test_every_operation_is_listed_with_its_parameters_and_responses() -> None:
    page = (await Node().ask("GET", "/v1/openapi.html")).body.decode()
    sections = re.findall(r"<section.*?</section>", page, re.DOTALL)
    common = visible_text(sections.pop())
    found = {
        tuple(visible_text(re.findall("<h2>(.*?)</h2>", one)[0]).split()): one for one in sections
    }

    assert {(path, method) for method, path in found} == operations()
    for (method, path), section in found.items():
        operation = PATHS[path][method.lower()]
        for status, response in operation["responses"].items():
            words = response["description"].replace("`", "")
            assert any(status in text and words in text for text in (visible_text(section), common))
        for one in (*operation.get("parameters", ()), *PATHS[path].get("parameters", ())):
            assert one["name"] in section
            assert one["description"].replace("`", "") in visible_text(section)


@pytest.mark.long
@pytest.mark.skipif(shutil.which("curl") is None, reason="there is no curl")
async def test_each_curl_command_gets_a_documented_response(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "huffleraft")  # which is restored at the end
    page = (await Node().ask("GET", "/v1/openapi.html")).body.decode()
    lines = re.findall(r'<h2>(.*?)</h2>.*?<pre class="ask">(.*?)</pre>', page, re.DOTALL)
    assert len(lines) == len(operations())
    async with open_server() as server:
        for title, line in lines:
            method, path = visible_text(title).split()
            endless = "?timeout=0.1" if path == "/v1/watch" else ""
            words = shlex.split(
                visible_text(line + endless).replace("127.0.0.1:7201", server.address)
            )
            words += ["-sS", "--max-time", "20", "-o", os.devnull, "-w", "%{http_code}"]
            status = int((await anyio.run_process(words)).stdout)
            assert status in statuses(path, method) - {400}, (line, status)


def test_markup_in_a_description_is_escaped() -> None:
    assert _text("`<b>` & <i>") == "<code>&lt;b&gt;</code> &amp; &lt;i&gt;"


@pytest.mark.full
async def test_in_a_browser_the_commands_name_the_node_that_serves_the_page(tmp_path: Path) -> None:
    async with open_server() as server:
        url = f"http://{server.address}/v1/openapi.html"
        arguments = ("--virtual-time-budget=1000", "--dump-dom", url)
        run = await to_thread.run_sync(lambda: browse(tmp_path, *arguments))

    assert "Content Security Policy" not in run.stderr, run.stderr
    assert f'curl -L <span class="here">http://{server.address}</span>/v1/kv/greeting' in run.stdout
