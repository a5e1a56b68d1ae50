"""A worker that takes seconds to start, and does not connect until then."""

import time

from services.shared.node import log, poll_upstream
from services.shared.worker import run_next_job

START_SECONDS = 5

if __name__ == "__main__":
    log("loading libraries")
    time.sleep(START_SECONDS)
    poll_upstream(run_next_job)
