"""The clients that jepsen-lite calls."""

from services.shared.wire import Connection, RejectedError

from jepsen_lite import Refused


def address_of(node):
    return node.host, node.public["client"]


class Client(Connection):
    def call(self, method, *arguments):
        try:
            return super().call(method, *arguments)
        except RejectedError as error:
            raise Refused(str(error)) from None


class SetClient(Client):
    def add(self, element):
        self.call("add", element)

    def elements(self):
        return self.call("elements")


class JobsClient(Client):
    def submit(self, job):
        self.call("submit", job)

    def finished(self):
        return self.call("finished")
