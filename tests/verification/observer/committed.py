"""The committed entries of a cluster that started from an import or a backup."""

from huffleraft.core import Entry


class CommittedFrom(list):
    """A list of committed entries that starts at the index of *first* instead of at 1."""

    def __init__(self, first: Entry) -> None:
        super().__init__([(first, first.term)])
        self._skipped = first.index - 1

    def __len__(self) -> int:
        return self._skipped + super().__len__()

    def __getitem__(self, place: int | slice):
        if not isinstance(place, slice):
            return super().__getitem__(place - self._skipped if place >= 0 else place)
        if place.stop is None:
            return super().__getitem__(place)
        start = CommittedFrom(super().__getitem__(0)[0])
        start.extend(super().__getitem__(slice(1, place.stop - self._skipped)))
        return start
