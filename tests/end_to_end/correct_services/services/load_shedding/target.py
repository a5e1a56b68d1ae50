"""After a restart, failures fall steadily from all writes to none. They are not `Refused`."""

from services.shared.targets import OneServer


class LoadShedding(OneServer):
    programs = ("load_shedding.server",)
