"""Bugs in a node's handling of requests: queues, deadlines, forwarding and replies."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Searched

BUGS = (
    bug("N10", "an answered read still counts as pending", Searched("nodes", "RequestsEndInTime"),
        patch("node.runtime.requests.pending",
              "        self._forget(request)\n"
              "        request.finished = True\n"
              "        request.ready()\n",
              "        request.finished = True\n        request.ready()\n")),
    bug("N18", "a write that is in the log can be reported as definitely failed",
        Searched("nodes", "RefusedHasNoEffect"),
        patch("node.runtime.requests.queue", "            command.handed = True\n", "")),
    bug("N26", "a write is appended after its caller has given up",
        Searched("nodes", "OnlyWhatWasAsked"),
        patch("node.runtime.requests.queue",
              "            if command.finished:\n                continue\n",
              "")),
    bug("N29", "a write is forwarded twice", Searched("nodes", "AppendedOnce"),
        patch("node.runtime.requests.forwarding", "        request.handed = True\n",
              "        self._context.network.send(leader, forward)\n")),
)  # fmt: skip
