"""A task on a Redis stream, which should be delivered again after three seconds."""

import os
from pathlib import Path

from taskiq_redis import RedisStreamBroker


def work(job):
    with Path("finished").open("a") as file:
        print(f"<{job}>", file=file)


def new_broker(url=None):
    broker = RedisStreamBroker(
        url or os.environ["BROKER"],
        consumer_id="0",
        idle_timeout=3000,
        unacknowledged_lock_timeout=2,
    )
    broker.register_task(work, "work")
    return broker


def connect(url):
    broker = new_broker(url)
    return broker.find_task("work").kiq, broker.shutdown
