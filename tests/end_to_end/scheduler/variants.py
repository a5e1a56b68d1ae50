"""Copies of the scheduler example, each with one mistake."""

from pathlib import Path

from examples.scheduler import scheduler

MISTAKES = {
    "none": {},
    "no-fence": {"lead.call(Jobs.put_tick": "machine.call(Jobs.put_tick"},
    # It asks whether it leads, and which tick is next, before every single tick.
    "status": {
        "await run_periodically(machine, add_tick, TICK_SECONDS)": (
            "while True:\n"
            "        await anyio.sleep(TICK_SECONDS)\n"
            "        if (await machine.status())['leader'] == machine.node_id:\n"
            "            await add_tick(machine, 0)"
        ),
    },
    # Each block starts with the last tick of the previous one.
    "off-by-one": {
        "tick = await lead.call(Jobs.next_tick)": (
            "tick = await lead.call(Jobs.next_tick) - (not hasattr(lead, 'has_ticked'))\n"
            "        lead.has_ticked = True"
        )
    },
    "no-timeout": {", timeout=JOB_SECONDS": ""},
    "no-redelivery": {"job.available_at = at.time + JOB_SECONDS": "del self.jobs[job.id]"},
}


def write_variant(mistake, folder):
    """Write the example with *mistake* into *folder*, and return the file."""
    source = Path(scheduler.__file__).read_text("utf-8")
    for right, wrong in MISTAKES[mistake].items():
        assert source.count(right) == 1, right
        source = source.replace(right, wrong)
    file = folder / "scheduler.py"
    file.write_text(source, "utf-8")
    return file
