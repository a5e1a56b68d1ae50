"""The client that `huffleraft cluster backup` uses to download a backup from one node."""

from __future__ import annotations

from typing import TypeAlias

from huffleraft.client.messages import Request
from huffleraft.client.outcomes import OperationFailed
from huffleraft.client.retries import Operation
from huffleraft.client.synchronous import SyncClient
from huffleraft.node import wire

MadeBackup: TypeAlias = wire.Backup


class BackupClient(SyncClient):
    """Downloads a backup. Give it a single endpoint, because a backup exists on only one node."""

    def make_backup(self) -> MadeBackup:
        """Ask the node to make a backup that includes every write acknowledged so far."""
        operation = Operation("backup", self._state)
        # Do not retry if the node returns one of the errors below. Each retry would fill the node's
        # disk again, and a full disk blocks writes.
        lasting = ("storage-full", "disk-full", "state-not-saved", "state-diverged")
        response = self._http.run(operation.read(Request("POST", wire.BACKUP), lasting))
        if response.attempt.code is not None:
            raise OperationFailed("backup", operation.attempts, definite=True)
        return operation.document(response, wire.Backup)

    def read_backup(self, made: MadeBackup, offset: int) -> bytes | None:
        """Download the chunk that starts at *offset* in the backup described by *made*.

        Return None if the node has deleted that backup.
        """
        tag = {"If-Match": f'"{made.sha256}"'}
        request = Request("GET", wire.BACKUP, f"offset={offset}", headers=tag, timed=False)
        operation = Operation("backup", self._state)
        response = self._http.run(operation.read(request, ("precondition-failed", "no-backup")))
        return response.body if response.attempt.code is None else None

    def drop_backup(self, made: MadeBackup) -> None:
        """Ask the node to delete the backup described by *made*, if that backup still exists."""
        request = Request("DELETE", wire.BACKUP, f"sha256={made.sha256}", timed=False)
        self._http.run(Operation("backup", self._state).read(request))
