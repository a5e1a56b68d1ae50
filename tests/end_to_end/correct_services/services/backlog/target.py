"""Jobs pile up while all workers are away, and take some seconds to drain beside the new ones."""

from services.shared.targets import JobQueue


class Backlog(JobQueue):
    programs = ("shared.broker", "backlog.worker", "backlog.worker")
