from tests.jepsen_lite.crashes.machines import any_machine, mounts, no_mounts  # noqa: F401
from tests.jepsen_lite.crashes.programs import crash  # noqa: F401
