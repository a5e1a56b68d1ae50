"""A web application on SQLite, with only the standard library. `MODE` chooses its behaviour."""

import json
import os
import socket
import sqlite3
import sys
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


def _post(**fields):
    schema = {"type": "object", "properties": fields, "required": list(fields)}
    return {"post": {"requestBody": {"content": {"application/json": {"schema": schema}}}}}


TEXT = {"type": "string"}
DESCRIPTION = {
    "openapi": "3.1.0",
    "paths": {
        "/books": _post(title=TEXT, author_id={"type": "integer"}),
        "/books/{book_id}": {"get": {}},
        "/authors": _post(name=TEXT),
        "/authors/{id}": {"get": {}},
        "/authors/{id}/prizes": _post(name=TEXT),
        "/mail": _post(to=TEXT),
        "/token": _post(username=TEXT, password=TEXT),
    },
}


def _tell_redis():
    url = urlsplit(os.environ["CACHE"])
    with suppress(OSError), socket.create_connection((url.hostname, url.port)) as connection:
        connection.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n")
        return connection.recv(5)
    return None


class Shop(BaseHTTPRequestHandler):
    mode = os.environ.get("MODE", "")
    database = "shop.db"
    token = None
    """What `/token` returns for ann, and every other request then needs."""
    redirects = ()

    def query(self, statement, *parameters):
        with closing(sqlite3.connect(self.database, timeout=30)) as connection, connection:
            connection.execute("PRAGMA synchronous=OFF")
            connection.execute("CREATE TABLE IF NOT EXISTS things (id INTEGER PRIMARY KEY, body)")
            return connection.execute(statement, parameters).fetchall()

    def respond(self, status, body=None, location=""):
        self.send_response(status)
        self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def is_refused(self):
        return self.token and self.headers["Authorization"] != f"Bearer {self.token}"

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/token":
            is_ann = body == {"username": "ann", "password": "open:sesame"}
            return self.respond(200, {"access": self.token}) if is_ann else self.respond(400)
        if self.is_refused() or self.mode == "read-only":
            return self.respond(401, f"no entry with {self.headers['Authorization']}")
        if "author_id" in body and not self.query("SELECT 1 FROM things"):
            return self.respond(422, "no such author")
        ((number,),) = self.query("INSERT INTO things (body) VALUES (?) RETURNING id", str(body))
        if self.mode == "careless" and not _tell_redis():
            self.query("UPDATE things SET body = '' WHERE id = ?", number)
        return self.respond(201, {"data": {"id": number}})

    def do_GET(self):
        if self.path == "/openapi.json":
            return self.respond(200, DESCRIPTION)
        if self.mode == "forgetful":
            sys.stdout.write(f"asked with {self.headers['Authorization']}\n")
        if self.is_refused():
            return self.respond(401)
        if self.path in self.redirects:
            return self.respond(303, location=self.redirects[self.path])
        rows = self.query("SELECT body FROM things WHERE id = ?", self.path.rpartition("/")[2])
        is_found = rows and self.mode != "write-only"
        return self.respond(200, {"body": rows[0][0].upper()}) if is_found else self.respond(404)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    sys.stdout.write(f"starting with the key {os.environ.get('KEY')}\n")
    if Shop.mode == "forgetful":
        Shop.query(Shop, "DELETE FROM things")
    ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Shop).serve_forever()
