"""Bugs in a node's handling of requests: queues, deadlines, forwarding and replies."""

from tests.bugs.known_bugs.bug import bug, patch

BUGS = (
    bug("N09", "a forwarded write counts as failed when its connection is lost",
        patch("node.runtime.requests.forwarding", "            if not request.kind.is_read:\n",
              "            if request.kind.is_read:\n")),
    bug("N10", "an answered read still counts as pending",
        patch("node.runtime.requests.pending",
              "        self._forget(request)\n"
              "        request.finished = True\n"
              "        request.ready()\n",
              "        request.finished = True\n        request.ready()\n")),
    bug("N11", "the bytes of abandoned commands still count as queued",
        patch("node.runtime.requests.queue",
              "            self._command_bytes -= size\n"
              "            if command.finished:\n"
              "                continue\n",
              "            if command.finished:\n"
              "                continue\n"
              "            self._command_bytes -= size\n")),
    bug("N18", "a write that is in the log can be reported as definitely failed",
        patch("node.runtime.requests.queue", "            command.handed = True\n", "")),
    bug("N26", "a write is appended after its caller has given up",
        patch("node.runtime.requests.queue",
              "            if command.finished:\n                continue\n",
              "")),
    bug("N27", "a leader that steps down reports logged writes as definitely failed",
        patch("node.runtime.requests.answers",
              "self._requests.finish(request, OutcomeUnknown(why))",
              "self._requests.finish(request, self._no_leader())")),
    bug("N28", "a stopping node reports logged writes as definitely failed",
        patch("node.runtime.requests.pending", "given_up(request, self._settings, why))",
              "overloaded(self._settings))")),
    bug("N29", "a write is forwarded twice",
        patch("node.runtime.requests.forwarding", "        request.handed = True\n",
              "        self._context.network.send(leader, forward)\n")),
    bug("N80", "expired deadlines still count as pending",
        patch("node.runtime.requests.deadlines", "            self._held -= len(expired)\n", "")),
    bug("N81", "a later deadline postpones an earlier one",
        patch("node.runtime.requests.deadlines",
              "self.next_due = min(self.next_due, number * _BUCKET)",
              "self.next_due = number * _BUCKET")),
    bug("N87", "a cancelled request stays pending",
        patch("node.runtime.requests.pending",
              "        self._forget(request)\n"
              "        request.finished = True\n"
              "        request.payload",
              "        request.finished = True\n        request.payload")),
    bug("N88", "a node with no leader serves reads from its own state",
        patch("node.runtime.requests.answers",
              "retry on this node.\n"
              "                self._requests.finish(request, self._no_leader())",
              "retry on this node.\n                self._requests.serve(request)")),
)  # fmt: skip
