"""A database that is sealed after each restart, as a store of secrets is."""

from services.shared.database import Database
from services.shared.node import log, serve
from services.shared.wire import RejectedError


class SealedDatabase(Database):
    def __init__(self):
        super().__init__()
        self.is_sealed = self.journal.is_reopened

    def unseal(self):
        self.is_sealed = False
        log("unsealed by the operator")

    def add(self, element):
        self._require_unsealed()
        super().add(element)

    def elements(self):
        self._require_unsealed()
        return super().elements()

    def _require_unsealed(self):
        if self.is_sealed:
            raise RejectedError("the database is sealed")


if __name__ == "__main__":
    serve(SealedDatabase())
