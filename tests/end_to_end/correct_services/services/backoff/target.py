"""Requests hang and time out after the database has returned, until the next attempt to connect."""

from services.shared.targets import AppAndDatabase


class Backoff(AppAndDatabase):
    programs = ("shared.database", "backoff.app")
