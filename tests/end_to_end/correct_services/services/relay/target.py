"""Every job passes through one relay, which has no clients, no `ready()` and no jobs of its own.

The finished jobs show that it works. The faults include no pauses.
"""

from services.shared.targets import JobQueue

from jepsen_lite import Role


class Relay(JobQueue):
    roles = (
        Role("broker", failover=False),
        Role("relay", clients=False, failover=False, after="broker"),
        Role("worker", clients=False, failover=False, after="broker"),
    )
    programs = ("relay.broker", "relay.relay", "shared.worker")
