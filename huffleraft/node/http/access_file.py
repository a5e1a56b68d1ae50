"""Reads and edits the access file, which lists the callers and their permissions.

    open = ["/metrics"]              # paths that need no credentials, besides /livez

    [callers.shop]
    role = "write"                   # read, write or admin; each includes the previous ones
    prefix = "shop/"                 # only keys with this prefix
    token-sha256 = "5e884898da28..."  # the token's hash; the token itself is not stored

    [callers.backup]
    role = "admin"
    certificate = "backup"           # the client name in its certificate

An edit adds or removes one caller and preserves everything else, including comments. It rewrites
the file in place, because a mount of the file would not show a replacement.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import sys
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from enum import StrEnum
from hashlib import sha256
from pathlib import Path
from typing import Annotated, BinaryIO, Final, Literal, TypeAlias

import msgspec

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.kv.limits import key_fault
from huffleraft.system import rewriting, text_files
from huffleraft.system.private_files import open_private

if sys.platform != "win32":
    import fcntl

_NAME: Final = "[A-Za-z0-9_-]{1,64}"
"""The pattern that a caller's name must match.

A matching name needs no quotes in TOML. Dots are not allowed, because a token uses a dot to
separate the caller's name from the rest.
"""


class Role(StrEnum):
    """A caller's level of access. `write` includes `read`, and `admin` includes both."""

    READ = "read"
    WRITE = "write"
    ADMIN = "admin"

    def includes(self, other: Role) -> bool:
        """Return whether this role allows everything that *other* allows."""
        return _ORDER[self] >= _ORDER[other]


_ORDER: Final = {role: place for place, role in enumerate(Role)}


class Caller(msgspec.Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """A caller's permissions, and the token or certificate with which it authenticates."""

    role: Role
    prefix: str = ""
    token_sha256: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")] | None = None
    certificate: str | None = None

    def __post_init__(self) -> None:
        if (self.token_sha256 is None) is (self.certificate is None):
            raise ValueError("a caller needs exactly one of `token-sha256` and `certificate`")


_Name: TypeAlias = Annotated[str, msgspec.Meta(pattern=f"^{_NAME}$")]


class Callers(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The contents of an access file."""

    callers: dict[_Name, Caller] = {}
    open: frozenset[Literal["/metrics", "/readyz"]] = frozenset()
    """The paths that need no credentials, in addition to `/livez` and the web pages."""

    def __post_init__(self) -> None:
        named = [one.certificate for one in self.callers.values() if one.certificate is not None]
        if len(set(named)) < len(named):
            raise ValueError("two callers have the same `certificate`")

    def digest(self) -> str:
        """Return a short hash of the rules, which ignores their order and the comments."""
        return sha256(msgspec.json.encode(self, order="sorted")).hexdigest()[:16]


def read_text(path: Path) -> str:
    """Return the text of the access file at *path*. Raises ConfigurationInvalid."""
    try:
        return text_files.read_text(path)
    except OSError as error:
        raise ConfigurationInvalid(
            f"{path} cannot be read: {error.strerror}; `huffleraft token create` creates it"
        ) from None
    except text_files.InvalidUtf8 as stray:
        raise ConfigurationInvalid(f"{path}, {stray}") from None
    except UnicodeDecodeError as error:
        raise ConfigurationInvalid(f"{path} is not valid text: {error}; save it as UTF-8") from None


class SettledReader:
    """Reads the file at *path*, and believes a text only if the read before it found the same.

    The start of a file that is being copied may be valid, and even lack a caller's `prefix`.
    *seen* is the text of an earlier read.
    """

    def __init__(self, path: Path, seen: str) -> None:
        self._path, self._seen = path, seen
        self._settled = ""
        self._changes = 0  # how many reads in a row have failed, or found a new text

    def read(self) -> str:
        """Return the last text that was found twice in a row, or an empty one.

        Raises ConfigurationInvalid like `read_text`, and if the file keeps changing.
        """
        self._changes += 1
        earlier, self._seen = self._seen, read_text(self._path)
        if self._seen == earlier:
            self._settled, self._changes = earlier, 0
        elif self._changes > 1:
            raise ConfigurationInvalid(f"{self._path} is still changing")
        return self._settled


def parse_replacement(path: Path, text: str) -> Callers:
    """Like `parse`, but refuse an empty *text*, which is how every copy of a file begins."""
    if not text.strip():
        raise ConfigurationInvalid(f"{path} is empty; to admit nobody, leave a comment in it")
    return parse(path, text)


def parse(path: Path, text: str) -> Callers:
    """Parse *text*, the contents of the access file at *path*. Raises ConfigurationInvalid."""
    if text.startswith(rewriting.UNFINISHED):
        raise ConfigurationInvalid(
            f"an edit of {path} has not finished; if it was interrupted, use `cp` to overwrite it "
            f"with the {rewriting.draft_of(path).name} that the edit has left"
        )
    try:
        return msgspec.convert(text_files.parse_toml(text), Callers)
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise ConfigurationInvalid(f"{path} is not a valid access file: {error}") from None


# Edits.


def create_token(path: Path, name: str, role: Role, prefix: str) -> str:
    """Add the caller *name* to the access file, and return the caller's new token.

    The file is created if it does not exist. Raises ConfigurationInvalid, for example if the caller
    already exists.
    """
    if not re.fullmatch(_NAME, name):
        raise ConfigurationInvalid(
            f"{name[:80]!r} is not a valid caller name; use 1 to 64 letters, digits, '_' or '-'"
        )
    if prefix and (fault := key_fault(prefix)) is not None:
        raise ConfigurationInvalid(f"the prefix is invalid: {fault}")
    token = f"{name}.{secrets.token_urlsafe(32)}"
    lines = [f"[callers.{name}]", f'role = "{role}"']
    if prefix:
        quoted = json.dumps(prefix, ensure_ascii=False).replace("\x7f", "\\u007f")
        lines.append(f"prefix = {quoted}")
    lines.append(f'token-sha256 = "{hash_token(token.encode())}"\n')
    with _locked(path, os.O_CREAT) as file:
        text = read_text(path)
        if name in parse(path, text).callers:
            raise ConfigurationInvalid(
                f"{path} already has a caller {name}; revoke it first, or choose another name"
            )
        before = text.rstrip("\n") + "\n\n" if text.strip() else ""
        _rewrite(path, file, before + "\n".join(lines))
    return token


def revoke(path: Path, name: str) -> None:
    """Remove the caller *name*. Raises ConfigurationInvalid, for example if it does not exist."""
    with _locked(path) as file:
        text = read_text(path)
        before = parse(path, text)
        if name not in before.callers:
            existing = ", ".join(before.callers) or "none"
            raise ConfigurationInvalid(
                f"{path} has no caller {name[:80]}; its callers are: {existing}"
            )
        left = re.sub(rf"(?m)^\[callers\.{name}\].*\n(?:[\w-]+ *=.*\n?)*\n?", "", text)
        after = {other: caller for other, caller in before.callers.items() if other != name}
        if _callers_or_none(path, left) != after:
            raise ConfigurationInvalid(
                f"{path} does not list {name} in the form that `huffleraft token create` writes; "
                "remove it by hand"
            )
        _rewrite(path, file, left if left.strip() else "# Running nodes ignore an empty file.\n")


@contextmanager
def _locked(path: Path, flags: int = 0) -> Iterator[BinaryIO]:
    """Open and lock *path* for an edit, so that a concurrent edit cannot undo a revocation."""
    try:
        with open(path, "r+b", 0, opener=lambda name, own: open_private(name, own | flags)) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield file
    except OSError as error:
        raise ConfigurationInvalid(
            f"{path} cannot be written: {error.strerror}; an edit must be able to write to the "
            "file and to its folder"
        ) from None


def _callers_or_none(path: Path, text: str) -> Mapping[str, Caller] | None:
    try:
        return parse(path, text).callers
    except ConfigurationInvalid:
        return None


def hash_token(token: bytes) -> str:
    """Return the hash that the file stores for *token*.

    Tokens are random, so a fast hash is safe.
    """
    return sha256(token).hexdigest()


def _rewrite(path: Path, file: BinaryIO, text: str) -> None:
    parse(path, text)
    rewriting.rewrite(path, file, text.encode())
