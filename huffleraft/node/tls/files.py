"""Describes the CA, certificate and key files of a node or client, and loads them for TLS."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn

from huffleraft.errors import ConfigurationInvalid

if TYPE_CHECKING:
    import ssl

RELOAD_FAILED: Final = "cannot load the new certificate, so the old one stays in use"


@dataclass(frozen=True, slots=True)
class TlsFiles:
    """The paths of the PEM files for TLS: the trusted CAs, a certificate and its private key.

    A node needs all three. A client that does not present a certificate needs only the CA file.
    """

    authority: Path | str
    """The certificates of one or more trusted CAs. Certificates from any other CA are rejected."""
    certificate: Path | str | None = None
    key: Path | str | None = None
    plain_too: bool = False
    """For nodes only: also allow plaintext connections, while a cluster is migrating to TLS."""

    def read(self) -> tuple[bytes, ...]:
        """Return the contents of the files. Raise ConfigurationInvalid if one cannot be read."""
        contents = []
        for path in (self.authority, self.certificate, self.key):
            if path is None:
                continue
            try:
                contents.append(Path(path).read_bytes())
            except OSError as error:
                raise ConfigurationInvalid(f"{path} cannot be read: {error.strerror}") from None
        return tuple(contents)


def absolute(files: TlsFiles) -> TlsFiles:
    """Return *files* with paths that stay valid if the program changes its working directory."""
    return replace(
        files,
        authority=Path(files.authority).absolute(),
        certificate=files.certificate and Path(files.certificate).absolute(),
        key=files.key and Path(files.key).absolute(),
    )


def load(context: ssl.SSLContext, files: TlsFiles) -> None:
    """Load the CAs, certificate and key in *files* into *context*. Raises ConfigurationInvalid."""
    import ssl  # noqa: PLC0415  # imported lazily, so that commands without TLS start faster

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
            f"{files.authority} does not contain a PEM CA certificate: {describe_error(error)}"
        ) from None
    if files.certificate is None:
        return
    try:
        context.load_cert_chain(files.certificate, files.key, refuse_passphrase)
    except (ssl.SSLError, OSError) as error:
        raise ConfigurationInvalid(
            f"{files.certificate} and {files.key or 'the key in it'} are not a matching "
            f"certificate and key: {describe_error(error)}"
        ) from None


def describe_error(error: Exception) -> str:
    """Return the most specific description of *error* that OpenSSL or the OS provides."""
    reason = getattr(error, "verify_message", None) or getattr(error, "reason", None)
    return reason or str(error)
