"""The exceptions that the driver raises."""


class ObligationError(Exception):
    """The host broke one of the embedder's obligations.

    `obligation` is its name, from "O1" to "O7". The call that raised this error had no effect.
    """

    def __init__(self, obligation: str, message: str) -> None:
        super().__init__(obligation, message)
        self.obligation = obligation

    def __str__(self) -> str:
        return "{}: {}".format(*self.args)


class DecodeError(ValueError):
    """Some bytes are not a valid message, packet or journal."""


class NewerFormatError(DecodeError):
    """Some bytes are intact, but have a format that only a newer release can read."""
