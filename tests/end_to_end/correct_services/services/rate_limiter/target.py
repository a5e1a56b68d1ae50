"""A rate limiter refuses over half of the writes, as often before the faults as after them."""

from services.shared.targets import OneServer


class RateLimiter(OneServer):
    programs = ("rate_limiter.server",)
    faults = ("kill-one", "pause-one")
