"""A store with one document for each account. A free account may save it only so often."""

from services.shared.journal import Journal
from services.shared.node import serve
from services.shared.wire import RejectedError

FREE_VERSIONS = 17


class Documents:
    def __init__(self):
        self.journal = Journal()

    def write(self, account, text):
        with self.journal.lock:
            if account.startswith("free") and len(self._versions(account)) == FREE_VERSIONS:
                raise RejectedError(f"{account} has used up its quota")
            self.journal.append([account, text])

    def read(self, account):
        versions = self._versions(account)
        return versions[-1] if versions else None

    def _versions(self, account):
        return [text for owner, text in self.journal.entries if owner == account]


if __name__ == "__main__":
    serve(Documents())
