"""A plain database gets so few requests that evidence of its recovery arrives slowly."""

from services.shared.targets import OneServer


class LowRate(OneServer):
    programs = ("shared.database",)
    faults = ("kill-one", "pause-one")
    rate = 4
