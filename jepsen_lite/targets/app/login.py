"""Exchange a password for the headers that the other requests need."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from jepsen_lite import Node
from jepsen_lite.targets.app.fields import leaves, name_of
from jepsen_lite.targets.app.http import Call, Response, send

_TOKEN_NAMES: Final = ("accesstoken", "access", "token", "authtoken", "jwt", "idtoken", "key")


def basic_token(login: str) -> str:
    """Return what Basic authentication sends for *login*, which is USER:PASSWORD."""
    return b64encode(login.encode()).decode()


@dataclass
class Login:
    """The credentials for the application at *node*. The user has *given* some headers.

    One of *calls* should return a token or a cookie. Until one has, *basic* is sent.
    """

    node: Node
    given: dict[str, str]
    basic: str | None
    calls: Sequence[Call] = ()
    token_prefix: str = "Bearer"  # noqa: S105
    _granted: dict[str, str] = field(default_factory=dict)

    @property
    def headers(self) -> dict[str, str]:
        """The headers of each request."""
        every = (self._granted or self._basic_header()) | self.given
        cookies = filter(None, (one.get("Cookie") for one in (self._granted, self.given)))
        return every | ({"Cookie": "; ".join(cookies)} if "Cookie" in every else {})

    def renew(self) -> list[tuple[Call, Response]]:
        """Log in. If that fails, return each request with its response."""
        failures = []
        for call in self.calls:
            # A server may check the header first, and reject it although the body is right.
            headers = self.given if call.body else self._basic_header() | self.given
            response = send(self.node, call, headers)
            if response.status < 400 and (granted := self._granted_by(response)):
                self._granted = granted
                return []
            failures.append((call, response))
        return failures

    def _basic_header(self) -> dict[str, str]:
        return {"Authorization": f"Basic {basic_token(self.basic)}"} if self.basic else {}

    def _granted_by(self, response: Response) -> dict[str, str]:
        texts = [(name_of(at), one) for at, one in leaves(response.data) if isinstance(one, str)]
        tokens = [
            text for wanted in _TOKEN_NAMES for name, text in texts if name == wanted and text
        ]
        cookies = (one.partition(";")[0] for one in response.headers.get_all("Set-Cookie", ()))
        granted = {
            "Authorization": response.headers.get("Authorization", ""),
            "Cookie": "; ".join(cookies),
        }
        if tokens:
            has_prefix = " " in tokens[0]
            granted["Authorization"] = (
                tokens[0] if has_prefix else f"{self.token_prefix} {tokens[0]}"
            )
        return {name: value for name, value in granted.items() if value}
