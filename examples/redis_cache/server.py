"""An HTTP server that keeps values in PostgreSQL, and caches them in Redis.

A write commits a note that its key must be invalidated, and deletes the note once that is done.
Every server retries the notes that remain, unless it runs with --no-retry. No clock is involved.
The variables DATABASE_URL and REDIS_URL name the two stores.
"""

import argparse
import os
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

TABLES = """
CREATE TABLE IF NOT EXISTS items (key text PRIMARY KEY, value bytea);
CREATE TABLE IF NOT EXISTS invalidations (id bigserial PRIMARY KEY, key text)
"""
WRITE = """
WITH item AS (
    INSERT INTO items VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = excluded.value
    RETURNING key
)
INSERT INTO invalidations (key) SELECT key FROM item RETURNING id, key
"""


class Store:
    def __init__(self, database_url, cache_url):
        self.database_url, self.idle = database_url, []
        self.cache = redis.Redis.from_url(
            cache_url, socket_timeout=0.5, socket_connect_timeout=0.5, retry=Retry(NoBackoff(), 0)
        )

    def query(self, statement, *values):
        try:
            connection = self.idle.pop()
        except IndexError:
            # Without keepalives, a query would wait for hours if the database's host died.
            connection = psycopg.connect(
                self.database_url,
                autocommit=True,
                connect_timeout=2,
                keepalives_idle=5,
                keepalives_interval=2,
                keepalives_count=3,
                prepare_threshold=None,
            )
        try:
            cursor = connection.execute(statement, values)
            return cursor.fetchall() if cursor.description else []
        finally:
            if not connection.broken:
                self.idle.append(connection)

    def read(self, key):
        if value := self.cache.get(key):
            return value
        with self.cache.pipeline() as fill:
            fill.watch(key)  # An invalidation that overtakes this read cancels the fill.
            rows = self.query("SELECT value FROM items WHERE key = %s", key)
            value = rows[0][0] if rows else b""
            fill.multi()
            with suppress(redis.WatchError):
                fill.set(key, value).execute()
        return value

    def write(self, key, value):
        notes = self.query(WRITE, key, value)
        with suppress(psycopg.Error, redis.RedisError):  # The write has been committed.
            self.invalidate(notes)

    def invalidate(self, notes):
        for number, key in notes:
            self.cache.set(key, "")  # WATCH would not notice a DEL of an absent key.
            self.query("DELETE FROM invalidations WHERE id = %s", number)

    def retry_invalidations(self):
        while True:
            time.sleep(0.5)
            with suppress(psycopg.Error, redis.RedisError):
                self.invalidate(self.query("TABLE invalidations"))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        self.respond(store.query, TABLES)

    def do_GET(self):
        self.respond(store.read, self.path)

    def do_PUT(self):
        key, _, value = self.path.partition("?value=")
        self.respond(store.write, key, value.encode())

    def respond(self, operation, *arguments):
        try:
            status, body = 200, operation(*arguments) or b""
        except (psycopg.Error, redis.RedisError) as error:
            status, body = 503, str(error).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 64


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("host", "port"):
        parser.add_argument(name)
    parser.add_argument("--no-retry", action="store_true")
    options = parser.parse_args()
    store = Store(os.environ["DATABASE_URL"], os.environ["REDIS_URL"])
    if not options.no_retry:
        threading.Thread(target=store.retry_invalidations, daemon=True).start()
    Server((options.host, int(options.port)), Handler).serve_forever()
