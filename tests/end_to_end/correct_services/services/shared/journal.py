"""A list in the node's directory. It survives a kill, but not a power loss."""

import json
import threading
from pathlib import Path

from services.shared.node import log
from services.shared.wire import encode


class Journal:
    def __init__(self, name="journal"):
        path = Path(name)
        self.is_reopened = path.exists()
        self.lock = threading.RLock()
        self.file = path.open("ab", buffering=0)
        data = path.read_bytes()
        *lines, torn = data.split(b"\n")
        self.file.truncate(len(data) - len(torn))
        self.entries = [json.loads(line) for line in lines]
        if self.is_reopened:
            log(f"recovered {len(self.entries)} entries from {name}")

    def append(self, entry):
        with self.lock:
            self.file.write(encode(entry))
            self.entries.append(entry)
