"""The class of the stored clusters. Their logs call it, so its names and effects must stay."""

from huffleraft import At, command, query


class Ledger:
    total: int = 0
    bookings: dict[str, list[int]]

    def __init__(self) -> None:
        self.bookings = {}

    @command
    def book(self, name: str, amount: int, at: At = At.FILLED_IN) -> int:
        if not amount:
            raise ValueError("nothing to book")
        self.total += amount
        self.bookings.setdefault(name, []).extend([at.index, amount])
        return self.total

    @query
    def everything(self) -> tuple[int, dict[str, list[int]]]:
        return self.total, self.bookings
