"""An application in memory whose handlers a test can replace, and ways to test it in process."""

import asyncio
import json
from contextlib import contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from pathlib import Path
from random import Random
from threading import Lock, Thread

from jepsen_lite import Node
from jepsen_lite.checkers import check_history
from jepsen_lite.masking import mask_values
from jepsen_lite.targets.app.session import FAILURES
from jepsen_lite.targets.app.survey import Choices, Survey
from jepsen_lite.targets.app.workload import Client, Objects
from jepsen_lite.workload.catalogue.base import fail
from tests.jepsen_lite.workload.catalogue.histories import Op, history_of, in_sequence

FIELDS = {"title": {"type": "string"}, "text": {"type": "string"}}


def taking(schema, *headers):
    parameters = [{"name": name, "in": "header"} for name in headers]
    content = {"application/json": {"schema": schema}}
    return {"requestBody": {"content": content}, "parameters": parameters}


def paths_of(name, *methods, post=(), edit=()):
    whole = {"properties": FIELDS, "required": list(FIELDS)}
    bodies = {"patch": {"properties": FIELDS}, "put": whole, "delete": {}}
    item = {method: taking(bodies[method], *edit) for method in methods}
    return {name: {"post": taking(whole, *post)}, f"{name}/{{id}}": {"get": {}, **item}}


class Notes:
    """A correct application. A handler returns a status, a body and perhaps headers."""

    paths = paths_of("/notes", "patch", "put", "delete", post=["Idempotency-Key"])
    place = "/openapi.json"

    def __init__(self):
        self.rows, self.keys, self.ids, self.methods = {}, {}, count(1), set()
        self.headers, self.path = {}, ""
        self.is_surveyed = False

    def describe(self):
        return {"openapi": "3.1.0", "paths": self.paths}

    def handle(self, method, body):
        self.methods.add(method)
        name = self.path.rpartition("/")[2]
        if method == "POST":
            return self.post(body)
        if self.path == self.place:
            return 200, self.describe()
        if method == "GET":
            return self.get(name)
        return getattr(self, method.lower())(name, body) if name in self.rows else (404, {})

    def post(self, body):
        key = self.headers.get("Idempotency-Key") or object()
        if key not in self.keys:
            self.keys[key] = name = str(next(self.ids))
            self.rows[name] = body
        return 201, self.shown(self.keys[key])

    def shown(self, name):
        return {"id": int(name), **self.rows[name]}

    def get(self, name):
        return (200, self.shown(name)) if name in self.rows else (404, {})

    def patch(self, name, body):
        return self.put(name, self.rows[name] | body)

    def put(self, name, body):
        self.rows[name] = body
        return 200, self.shown(name)

    def delete(self, name, _body):
        del self.rows[name]
        return 200, {}


@contextmanager
def serving(handler):
    """Yield the node of a server with the *handler* class."""
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=[0.002]).start()
        ports = {"client": server.server_port}
        try:
            yield Node(name="n1", index=0, dir=Path(), host="127.0.0.1", listen={}, public=ports)
        finally:
            server.shutdown()


def survey_of(node, lines=None, **choices):
    chosen = Choices(mask=partial(mask_values, secrets=["sesame"]), **choices)
    return Survey(node, chosen, [].append if lines is None else lines.append, [].append)


@contextmanager
def surveyed(application, **choices):
    """Yield the survey of *application*, which handles one request at a time."""
    lock = Lock()

    class Handler(BaseHTTPRequestHandler):
        def handle_any(self):
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
            with lock:
                application.headers, application.path = self.headers, self.path
                status, result, *headers = application.handle(self.command, body)
                data = json.dumps(result).encode()
            self.send_response(status)
            for name, value in {"Content-Length": len(data), **dict(*headers)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

        do_GET = do_POST = do_PATCH = do_PUT = do_DELETE = handle_any  # noqa: N815

        def log_message(self, *_):
            pass

    with serving(Handler) as node:
        survey = survey_of(node, **choices)
        application.is_surveyed = True
        yield survey


def verdict_of(application, **choices):
    """Send the workload to *application*, and return the check and the gaps of the survey."""
    with surveyed(application, **choices) as survey:
        workload = Objects()
        operations = asyncio.run(_perform(workload, Client(lambda: survey)))
    history = history_of(in_sequence(*operations), "objects")[0]
    return check_history(history, "objects", **workload.learned_options), survey.gaps


async def _perform(workload, client):
    async def call(name, *arguments):
        return getattr(client, name)(*arguments)

    async def perform(request, **extra):
        try:
            outcome = await workload.perform(call, request)
        except FAILURES as error:
            outcome = fail(str(error))
        kind = outcome.type.value
        operations.append(
            Op(request.f, request.value, outcome.value, kind, None, extra, key=request.key)
        )
        return outcome

    operations = []
    await workload.setup(call)
    generator = workload.generator(Random(0), 0)
    while not workload.has_sent_enough():
        assert len(operations) < 1000, "some request never succeeds"
        request = generator.next(0)
        generator.heard(request, await perform(request))
    for request in workload.final():
        await perform(request, final=True)
    return operations
