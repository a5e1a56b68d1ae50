"""The relay, which moves jobs from the outbox to the queue."""

from services.shared.node import log, poll_upstream


def publish_jobs(broker):
    if jobs := broker.call("unpublished"):
        broker.call("publish", jobs)


if __name__ == "__main__":
    log("passing jobs on")
    poll_upstream(publish_jobs)
