"""A database that holds one set."""

from services.shared.journal import Journal
from services.shared.node import serve


class Database:
    def __init__(self):
        self.journal = Journal()

    def add(self, element):
        self.journal.append(element)

    def elements(self, start=0):
        return self.journal.entries[start:]


if __name__ == "__main__":
    serve(Database())
