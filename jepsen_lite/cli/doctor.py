"""`jepsen-lite doctor`: report what this machine allows, and which targets are installed."""

import sys

import click


@click.command()
def doctor() -> int:
    """Show which faults and targets work on this machine.

    This tries each kind of fault, and lists the targets that are installed. For anything that does
    not work, it prints the reason and the remedy. The exit code is 0 either way.
    """
    import asyncio  # noqa: PLC0415

    from jepsen_lite.machine import probe  # noqa: PLC0415
    from jepsen_lite.machine.clocks import self_test as clocks  # noqa: PLC0415
    from jepsen_lite.machine.disks import client as disks  # noqa: PLC0415
    from jepsen_lite.machine.namespaces import obstacles  # noqa: PLC0415
    from jepsen_lite.machine.networks import NETWORKS  # noqa: PLC0415
    from jepsen_lite.machine.tracing import self_test as tracing  # noqa: PLC0415
    from jepsen_lite.run import doctor as trials  # noqa: PLC0415
    from jepsen_lite.shipped import SHIPPED  # noqa: PLC0415

    remedy, remedied = obstacles.remedy(), []

    def show(name: str, problem: str | None, success: str) -> None:
        if problem and remedy in problem:
            remedied.append(name)
            problem = problem.replace(remedy, "See the remedy below.")
        _print_row(name, problem is None, problem or success)

    print("Faults")
    show("signals", trials.try_signals(), "kills and pauses work")
    for kind in NETWORKS:
        show(kind, asyncio.run(trials.try_network(kind)), "partitions and delays work")
    show("disks", disks.why_unavailable(), "power loss and disk faults work")
    show(
        "ptrace",
        tracing.obstacle(),
        "power loss works even without the disks, but only with --thorough or if you name it, "
        "as in --faults all,power-loss",
    )
    show("clocks", clocks.why_unavailable(), "clock jumps work")
    show("crash tests", *_try_crash_tests())
    print("Machine")
    show("syncs", probe.why_syncs_are_unseen(), "the disks can see sync and syncfs")
    show("other users", probe.why_other_users_are_hidden(), "nodes of any user can be inspected")
    print(f"  {'cores':<12}{probe.usable_cores()}")
    if remedied:
        print(f"Remedy for {', '.join(remedied)}\n  {remedy}")
    print("Targets")
    for name in SHIPPED:
        _print_row(name, *trials.try_target(name))
    return 0


def _try_crash_tests() -> tuple[str | None, str]:
    """Return why crash tests do not work, or else None and how they will."""
    from jepsen_lite.crashes.recorders import choose  # noqa: PLC0415
    from jepsen_lite.crashes.sandbox import why_no_mounts  # noqa: PLC0415
    from jepsen_lite.errors import FaultUnavailable  # noqa: PLC0415

    if sys.platform != "linux":
        return "they need Linux.", ""
    try:
        how = f"the recorder will be {choose()}"
    except FaultUnavailable:
        return "they need either the disks or ptrace; only --replay works.", ""
    return None, f"{how}; checks take turns, and --dir must be empty" if why_no_mounts() else how


def _print_row(name: str, works: bool, text: str) -> None:
    # Long lines are not wrapped, so that a command in them can be copied.
    print(f"  {name:<12}{'yes' if works else 'no':<5}{text}", flush=True)
