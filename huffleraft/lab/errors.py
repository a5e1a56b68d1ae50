"""The errors that keep a learner's server from being tested at all."""


class NoServer(ValueError):  # noqa: N818  # our style omits the Error suffix
    """A file or a folder does not hold a lab's server that can be run. The message says why."""


class BuildFailed(NoServer):
    """The learner's code does not compile, or does not start. The message has its output."""


class WorkerDied(Exception):  # noqa: N818
    """A process exited while it was testing the learner's code."""
