"""A broker whose jobs wait in an outbox until the relay moves them to the queue."""

from services.shared.broker import Broker
from services.shared.journal import Journal
from services.shared.node import serve


class BrokerWithOutbox(Broker):
    def __init__(self):
        super().__init__()
        self.outbox = Journal("outbox")

    def submit(self, job):
        self.outbox.append(job)

    def unpublished(self):
        return sorted(set(self.outbox.entries) - set(self.queue.entries))

    def publish(self, jobs):
        for job in jobs:
            super().submit(job)


if __name__ == "__main__":
    serve(BrokerWithOutbox())
