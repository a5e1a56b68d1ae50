"""An access file with a caller of each kind, and the status that each gets for a request."""

from pathlib import Path

from huffleraft.node.http.access import Access
from huffleraft.node.http.access_file import Role, create_token
from huffleraft.node.http.messages import Request
from huffleraft.node.http.problems import Problem
from huffleraft.node.http.server.request_head import parse_head
from huffleraft.node.tls.identity import Identity

CERTIFIED = """
open = ["/metrics"]

# Every night.
[callers.backup]
role = "admin"
certificate = "backup.example"
"""


class Callers:
    """An access file with a caller of each kind, and their tokens."""

    def __init__(self, directory: Path) -> None:
        self.file = directory / "access.toml"
        self.file.write_text(CERTIFIED)
        self.tokens = {
            name: create_token(self.file, name, role, prefix)
            for name, role, prefix in (
                ("reader", Role.READ, ""),
                ("writer", Role.WRITE, ""),
                ("admin", Role.ADMIN, ""),
                ("app", Role.WRITE, "app/"),
                ("apple", Role.READ, "apple"),
                ("half", Role.ADMIN, "app/"),
            )
        }
        self.access = Access(self.file)

    async def reload(self) -> None:
        """Read the file twice, so that a new text counts."""
        for _ in range(2):
            await self.access.reload()

    def status_for(self, name: str, line: str, *headers: tuple[bytes, bytes]) -> int:
        """Return the status with which the caller *name* is refused, or 200 if it is allowed."""
        token = self.tokens[name].encode()
        return self.status(line, (b"Authorization", b"Bearer " + token), *headers)

    def status(
        self, line: str, *headers: tuple[bytes, bytes], identity: Identity | None = None
    ) -> int:
        problem = self.access.refusal(head(line, *headers), identity)
        if problem is None:
            return 200
        assert problem.definite
        assert (problem.status, problem.code) in {
            (400, "bad-request"),
            (400, "invalid-key"),
            (401, "unauthenticated"),
            (403, "forbidden"),
            (503, "not-ready"),
        }
        assert (problem.status == 401) is ("WWW-Authenticate" in problem.headers)
        assert not any(token in problem.detail for token in self.tokens.values())
        return problem.status


def head(line: str, *headers: tuple[bytes, bytes]) -> Request:
    method, target = line.split()
    request = parse_head(method.encode(), target.encode(), "1.1", [(b"Host", b"n1"), *headers])
    assert not isinstance(request, Problem), request
    return request
