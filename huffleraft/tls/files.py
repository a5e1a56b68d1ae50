"""The files with which nodes and clients prove who they are, and how they are loaded."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn

from huffleraft.errors import ConfigurationInvalid

if TYPE_CHECKING:
    import ssl

REFUSAL: Final = "the new certificate is not taken, and the old one stays"


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """What proves who somebody is, and by whose word others are believed; all PEM.

    A node needs all three.  A client that shows no certificate needs the authority alone.
    """

    authority: Path | str
    """Certificates of one authority or several: who is certified by none of them is refused."""
    certificate: Path | str | None = None
    key: Path | str | None = None
    plain_too: bool = False
    """Of a node: whether it also speaks with those who know no TLS yet, while a cluster moves."""

    def read(self) -> tuple[bytes, ...]:
        """What the files hold.  Raises ConfigurationInvalid where one cannot be read."""
        held = []
        for path in (self.authority, self.certificate, self.key):
            if path is None:
                continue
            try:
                held.append(Path(path).read_bytes())
            except OSError as error:
                raise ConfigurationInvalid(f"{path} cannot be read: {error.strerror}") from None
        return tuple(held)


def load(context: ssl.SSLContext, files: TlsFiles) -> None:
    """Let *context* show and trust what *files* hold.  Raises ConfigurationInvalid."""
    import ssl  # noqa: PLC0415  # likewise

    def refuse_passphrase() -> NoReturn:
        # Without this callback OpenSSL prompts on the terminal, which blocks the event loop.
        key = files.key or files.certificate
        raise ConfigurationInvalid(
            f"the private key in {key} is encrypted, and passphrases are not supported; decrypt it "
            f"with `openssl pkey -in {key} -out NEW.key`"
        )

    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # trust an intermediate without its root
    try:
        context.load_verify_locations(cafile=files.authority)
    except (ssl.SSLError, OSError) as error:
        raise ConfigurationInvalid(
            f"{files.authority} holds no certificate of an authority in PEM: {reason_of(error)}"
        ) from None
    if files.certificate is None:
        return
    try:
        context.load_cert_chain(files.certificate, files.key, refuse_passphrase)
    except (ssl.SSLError, OSError) as error:
        raise ConfigurationInvalid(
            f"{files.certificate} and {files.key or 'the key in it'} are no certificate and its "
            f"key: {reason_of(error)}"
        ) from None


def reason_of(error: Exception) -> str:
    """What OpenSSL, or the system, has to say."""
    told = getattr(error, "verify_message", None) or getattr(error, "reason", None)
    return told or str(error)
