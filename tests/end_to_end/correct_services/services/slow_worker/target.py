"""While one worker starts slowly, the other finishes every job.

The slow one is neither stuck nor a standby, although there is no `ready()` to show that.
"""

from services.shared.targets import JobQueue


class SlowWorker(JobQueue):
    programs = ("shared.broker", "slow_worker.worker", "slow_worker.worker")
