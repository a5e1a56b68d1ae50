"""A worker whose jobs are long, so that it has little capacity to spare."""

from functools import partial

from services.shared.node import poll_upstream
from services.shared.worker import run_next_job

if __name__ == "__main__":
    poll_upstream(partial(run_next_job, job_seconds=0.2))
