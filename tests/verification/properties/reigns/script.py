"""Records a script for a reader: it names messages by their words, and marks the change."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from huffleraft.notation import render_message
from huffleraft.scripts.packets import Packet, find_packet, on_link
from huffleraft.scripts.recording import RecordingCluster
from tests.verification.properties.reigns.comparison import Comparison
from tests.verification.properties.reigns.conclusion import DIFFERENT

FIRST_DIFFERENCE = "# The next command has the first step that differs from the last commit."


class AnnotatedCluster(RecordingCluster):
    """``remarks`` are further lines for the opening comment of the script."""

    def __init__(self, *arguments, **options) -> None:
        self.remarks: list[str] = []
        self._captions: dict[int, list[str]] = {}
        self._first_difference: int | None = None
        super().__init__(*arguments, **options)
        self._comparison = Comparison(self)

    def locate(self, packet: Packet, packets: list[Packet]) -> str:
        """Name *packet* by its words. If they would select another one, they become a comment."""
        words = render_message(packet.message, packet.to).split()
        found = find_packet(on_link(packets, packet.source, packet.to), words[3:])
        # It does not matter which of two equal messages is repeated.
        if found is packet or (packets is self.gone and found.message == packet.message):
            return " ".join(words)
        self._captions.setdefault(len(self.records), []).append(f"# {' '.join(words[3:])}")
        return super().locate(packet, packets)

    @contextmanager
    def record_as(self, command: str, packet: Packet | None = None) -> Iterator[None]:
        try:
            with super().record_as(command, packet):
                yield
        finally:
            if self._first_difference is None and self._comparison.outcome == DIFFERENT:
                self._first_difference = len(self.records) - 1
                self._captions.setdefault(self._first_difference, []).insert(0, FIRST_DIFFERENCE)

    def script(self, title: str) -> str:
        lines = super().script("\n# ".join([title, *self.remarks])).splitlines()
        head = lines[: len(lines) - len(self.records)]
        for place, record in enumerate(self.records):
            head += [*self._captions.get(place, ()), record.command]
        return "\n".join([*head, ""])
