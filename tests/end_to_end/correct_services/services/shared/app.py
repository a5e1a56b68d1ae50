"""An application server without state, in front of the database."""

from services.shared.node import UPSTREAM
from services.shared.wire import call_once


class App:
    def add(self, element):
        self.query("add", element)

    def elements(self):
        return self.query("elements")

    def query(self, *request):
        return call_once(UPSTREAM, *request)
