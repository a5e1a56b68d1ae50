"""Copies of the scheduler example, each with one mistake."""

from pathlib import Path

from examples.scheduler import scheduler

_NO_FENCE = {"lead.call(Jobs.put_tick": "machine.call(Jobs.put_tick"}

MISTAKES = {
    "none": {},
    "no-fence": _NO_FENCE,
    # It asks whether it leads, and which tick is next, before every single tick.
    "status": {
        "async with machine.leadership() as lead:": (
            "await anyio.sleep(0.05)\n"
            "            if (await machine.status())['leader'] == machine.node_id:"
        ),
        "itertools.count(await lead.call(Jobs.next_tick))": (
            "[await machine.call(Jobs.next_tick)]"
        ),
        **_NO_FENCE,
    },
    "off-by-one": {"return self.tick + 1": "return self.tick"},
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
