"""What a member's disk must hold, according to the writes that its core has issued."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import accumulate

from huffleraft.core import NodeId, Persist
from huffleraft.core.invariants import Image, InvariantViolation, replay


@dataclass(slots=True)
class Disk:
    """The durable contents of a disk, and the writes in flight."""

    image: Image
    pending: list[Persist] = field(default_factory=list)

    def finish_write(self) -> None:
        """Make the oldest write in flight durable."""
        self.image = replay(self.pending.pop(0), self.image)

    def possible_images(self) -> Iterator[Image]:
        """Yield what a crash may leave, starting with the loss of all writes in flight."""
        return accumulate(self.pending, lambda disk, write: replay(write, disk), initial=self.image)

    def count_survivors(self, node: NodeId, found: Image) -> int:
        """Return how many writes in flight a restart has *found*. It must find all earlier ones."""
        for count, image in enumerate(self.possible_images()):
            if _is_stored_as(image, found):
                return count
        raise InvariantViolation("KeptInOrder", f"{node} restarts with {found}, not {self.image}")


def _is_stored_as(image: Image, found: Image) -> bool:
    """Compare two images, apart from how many entries they keep that the snapshot covers."""
    first = max(image.log.first_index, found.log.first_index)
    written, read = (
        (one.vote, one.snapshot, one.log.last_id, one.log.between(first, one.log.last_index))
        for one in (image, found)
    )
    return written == read
