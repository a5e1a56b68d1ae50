"""A job that should be retried if it has not finished after three seconds."""

import asyncio
import os
from pathlib import Path

from saq import Queue


def record(job):
    with Path("finished").open("a") as file:
        print(f"<{job}>", file=file)


async def work(_context, *, number):
    await asyncio.sleep(0.2)
    record(number)


def settings():
    queue = Queue.from_url(os.environ["BROKER"])
    return {"queue": queue, "functions": [work], "concurrency": 2, "timers": {"sweep": 2}}


def connect(url):
    queue = Queue.from_url(url)

    async def submit(job):
        await queue.enqueue("work", number=job, key=str(job), timeout=3, retries=100)

    return submit, queue.disconnect
