"""The errors that keep a learner's server from being tested at all."""


class NoServer(ValueError):  # noqa: N818  # our style omits the Error suffix
    """A file or a folder does not hold a lab's server that can be run. The message says why."""


class BuildFailed(Exception):  # noqa: N818
    """The learner's code does not compile. The message has the compiler's output."""


class WorkerDied(Exception):  # noqa: N818
    """A process exited while it was testing the learner's code."""
