"""After the database restarts, each stale connection fails one request, with an unknown outcome."""

from services.shared.targets import AppAndDatabase


class Pool(AppAndDatabase):
    programs = ("shared.database", "pool.app")
