"""A circuit breaker refuses every request for some seconds after the database has returned."""

from services.shared.targets import AppAndDatabase


class Breaker(AppAndDatabase):
    programs = ("shared.database", "breaker.app")
