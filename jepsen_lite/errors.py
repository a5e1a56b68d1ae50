"""The exceptions that a target and its clients raise."""

from jepsen_lite.masking import mask_passwords


class Refused(Exception):  # noqa: N818  # our style omits the Error suffix
    """A client raises this if its operation had no effect and never will.

    Any other exception means that the outcome of the operation is unknown.
    """


class TargetError(Exception):
    """A target has a mistake, or its server is not installed. This is never a finding."""

    def __str__(self) -> str:
        return mask_passwords(super().__str__())


class StartFailed(TargetError):  # noqa: N818
    """The target's cluster did not become ready at the start of a run."""


class Untestable(StartFailed):
    """The system runs, but a test of it would show nothing. The command's verdict is unknown."""


class OutOfResources(TargetError):  # noqa: N818
    """The target's calls have used up this process's threads, descriptors or memory."""


class FaultUnavailable(TargetError):  # noqa: N818
    """This machine lacks something that a chosen fault needs. The target is not to blame."""
