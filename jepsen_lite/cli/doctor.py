"""`jepsen-lite doctor`: report what this machine allows, and which targets are installed."""


def doctor() -> int:
    """Show which faults and targets work on this machine.

    This tries each kind of fault, and lists the targets that are installed. For anything that does
    not work, it prints the reason and the remedy. The exit code is 0 either way.
    """
    import asyncio  # noqa: PLC0415

    from jepsen_lite.machine import probe  # noqa: PLC0415
    from jepsen_lite.machine.clocks import self_test as clocks  # noqa: PLC0415
    from jepsen_lite.machine.disks import client as disks  # noqa: PLC0415
    from jepsen_lite.machine.networks import NETWORKS  # noqa: PLC0415
    from jepsen_lite.run import doctor as trials  # noqa: PLC0415
    from jepsen_lite.shipped import SHIPPED  # noqa: PLC0415

    print("Faults")
    problem = trials.try_signals()
    _print_row("signals", problem is None, problem or "kills and pauses work")
    for kind in NETWORKS:
        problem = asyncio.run(trials.try_network(kind))
        _print_row(kind, problem is None, problem or "partitions and delays work")
    problem = disks.why_unavailable()
    _print_row("disks", problem is None, problem or "power loss and disk faults work")
    problem = clocks.why_unavailable()
    _print_row("clocks", problem is None, problem or "clock jumps work")
    print("Machine")
    problem = probe.why_syncs_are_unseen()
    _print_row("syncs", problem is None, problem or "the disks can see sync and syncfs")
    problem = probe.why_other_users_are_hidden()
    _print_row("other users", problem is None, problem or "nodes of any user can be inspected")
    print(f"  {'cores':<12}{probe.usable_cores()}")
    print("Targets")
    for name in SHIPPED:
        _print_row(name, *trials.try_target(name))
    return 0


def _print_row(name: str, works: bool, text: str) -> None:
    # Long lines are not wrapped, so that a command in them can be copied.
    print(f"  {name:<12}{'yes' if works else 'no':<5}{text}", flush=True)
