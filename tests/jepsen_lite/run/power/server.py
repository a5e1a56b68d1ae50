"""A set of integers in a journal with checksums: `server.py HOST PORT JOURNAL [MISTAKE]`.

It speaks the protocol of the toy service. Without MISTAKE, it is safe under every disk fault.
"""

import os
import socketserver
import sys
import threading
import time
import zlib
from pathlib import Path

host, port, journal, mistake = [*sys.argv[1:], ""][:4]
DIGITS = 400  # A record spans sectors, and a few of them fill a page.
SIZE = 8 + DIGITS + 1


def encode(element):
    digits = b"%0*d" % (DIGITS, element)
    return b"%08x%s\n" % (zlib.crc32(digits), digits)


def recover():
    data = os.pread(file, os.fstat(file).st_size, 0)
    if (len(data) % SIZE or b"\0" in data) and mistake == "no-repair":
        sys.exit("the last record is torn")
    records = [data[at : at + SIZE] for at in range(0, len(data) - SIZE + 1, SIZE)]
    if records and b"\0" in records[-1]:  # Its size reached the disk, but not all its data.
        records.pop()
    good = [one for one in records if one[:8] == b"%08x" % zlib.crc32(one[8:-1])]
    # With several unsynced records, zeros can also be in the middle.
    if good != records and mistake not in {
        "skips-damage",
        "ignores-errors",
        "no-sync",
        "late-sync",
    }:
        sys.exit("a record is damaged")
    # After a failed sync, the cache can hold what the disk lacks.
    os.pwrite(file, b"" if mistake == "ignores-errors" else data, 0)
    os.ftruncate(file, len(records) * SIZE)
    os.lseek(file, 0, os.SEEK_END)
    os.fsync(file)
    os.fsync(os.open(".", os.O_RDONLY))
    return [int(one[8:-1]) for one in good]


def append(element):
    record = encode(element)
    try:
        if mistake == "no-repair":  # Half a record reaches the disk first.
            os.write(file, record[:100])
            os.fsync(file)
            record = record[100:]
        while record:
            record = record[os.write(file, record) :]
        if mistake == "late-sync":
            threading.Thread(target=os.fsync, args=(file,)).start()
        elif mistake == "retries":
            try:
                os.fsync(file)
            except OSError:
                os.fsync(file)
        elif mistake == "global-sync":  # This is wasteful, but safe.
            os.sync()
        elif mistake != "no-sync":
            os.fsync(file)
    except OSError:
        if mistake != "ignores-errors":
            os._exit(1)
        os.ftruncate(file, os.lseek(file, -(os.fstat(file).st_size % SIZE), os.SEEK_END))
    elements.append(element)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with lock:
                if line.strip():
                    append(int(line))
                response = b" ".join(b"%d" % one for one in elements)
            self.wfile.write(response + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


is_restart = Path(journal).exists()
if is_restart and mistake == "port-in-use":
    sys.exit("OSError: [Errno 98] Address already in use")
if is_restart and mistake == "hangs":
    time.sleep(3600)
lock = threading.Lock()
file = os.open(journal, os.O_RDWR | os.O_CREAT)
elements = recover()
Server((host, int(port)), Handler).serve_forever()
