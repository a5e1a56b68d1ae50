"""A worker that runs the broker's jobs, one at a time."""

import time

from services.shared.node import NAME, poll_upstream


def run_next_job(broker, job_seconds=0.02):
    job = broker.call("take")
    if job is None:
        return False
    time.sleep(job_seconds)
    broker.call("finish", NAME, job)
    return True


if __name__ == "__main__":
    poll_upstream(run_next_job)
