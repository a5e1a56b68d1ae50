"""A restarted node does not listen for almost half of `recovery_seconds`.

Its first start is quick, and so gives no warning of that.
"""

from services.shared.targets import OneServer


class SlowStart(OneServer):
    programs = ("slow_start.server",)
