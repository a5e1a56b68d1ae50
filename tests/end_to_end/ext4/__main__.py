"""Check that the crash model can produce every state that real ext4 leaves."""

import argparse
import os
import platform
import subprocess
import sys
from collections import Counter
from itertools import groupby
from unittest import mock

from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.disks.model.inodes import NOW, File, Inode
from jepsen_lite.machine.disks.model.survival import Unsynced
from tests.end_to_end.ext4 import full_disk
from tests.end_to_end.ext4.image import NotOurImageError, mounted_image, shut_down
from tests.end_to_end.ext4.model import Model, can_leave
from tests.end_to_end.ext4.real import left_by_ext4
from tests.end_to_end.ext4.sequences import BACKGROUND, KNOWN, play, sequence

PLANTED = {
    "an attribute is never lost": (Inode, "reset", lambda *_: None),
    "every sync commits all names": (Disk, "_awaited", lambda *_: NOW),
    "a page has no earlier versions": (File, "_remember", lambda *_: None),
    "an unsynced size never survives": (Unsynced, "size", lambda self, *_: self.file.stored.size),
}


def check_guard(image):
    """Check that a second image of ours is refused, and still works afterwards."""
    with mounted_image() as second, (second.root / "file").open("wb", buffering=0) as file:
        try:
            shut_down(file.fileno(), image.file)
        except NotOurImageError:
            file.write(b"alive")
            os.fsync(file)
        else:
            sys.exit("The guard allowed the shutdown of the wrong image.")


def check_planted_errors(image):
    left = [(calls, left_by_ext4(calls, image)) for calls in KNOWN]
    for name, patch in PLANTED.items():
        with mock.patch.object(*patch):
            if all(can_leave(play(calls, Model()).disk, *state) for calls, state in left):
                sys.exit(f"The comparison missed a planted error: {name}.")
        print(f"Caught a planted error: {name}.")


def shrink(calls, state, image):
    """Leave out the calls that the difference does not need."""
    for index in reversed(range(len(calls))):
        fewer = calls[:index] + calls[index + 1 :]
        try:
            disk = play(fewer, Model()).disk
        except OSError:
            continue
        if not can_leave(disk, *(left := left_by_ext4(fewer, image))):
            calls, state = fewer, left
    return calls, *state


def report(seed, calls, files, attributes):
    print(f"The model cannot produce this state (--seed {seed} --sequences 1):")
    print("  " + "; ".join(" ".join(map(str, call)) for call in calls))
    for name, data in sorted(files.items()):
        runs = [f"{len(list(run))} x {byte}" for byte, run in groupby(data)]
        details = "mode {:o}, times {} and {}".format(*attributes[name])
        print(f"    {name}: {', '.join(runs) or 'empty'}; {details}", flush=True)


def compare(seeds, image):
    """Print the differences and the totals, and return whether there was no difference."""
    totals = {"without": Counter(), "with": Counter()}
    for done, seed in enumerate(seeds):
        if sys.stderr.isatty():
            print(f"{done} of {len(seeds)}", end="\r", file=sys.stderr)
        calls = sequence(seed)
        state, model = left_by_ext4(calls, image), play(calls, Model())
        if not (is_possible := can_leave(model.disk, *state)):
            report(seed, *shrink(calls, state, image))
        files, states = state[0], model.states()
        counts = totals["with" if any(call[0] in BACKGROUND for call in calls) else "without"]
        counts.update(all=1, possible=int(is_possible), listed=int(files in states))
        counts.update(partial=int(files not in states[:2]))
    for kind, counts in totals.items():
        print(
            f"{counts['all']} sequences {kind} forced background work: the model can produce "
            f"{counts['possible']} of the states, and lists {counts['listed']}. "
            f"In {counts['partial']}, only a part of the unsynced changes survived."
        )
    return all(counts["possible"] == counts["all"] for counts in totals.values())


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.end_to_end.ext4", description=__doc__)
    parser.add_argument("--seed", type=int, default=0, help="the number of the first sequence")
    parser.add_argument("--sequences", type=int, default=2000, help="how many to run")
    options = parser.parse_args()
    if options.seed < 0 or options.sequences < 1:
        parser.error("--seed must be at least 0, and --sequences at least 1")
    if sys.platform != "linux" or os.geteuid():
        parser.error("mounting an image needs root on Linux")
    print(f"Comparing with ext4 on Linux {platform.release()}.")
    try:
        with mounted_image() as image:
            check_guard(image)
            check_planted_errors(image)
            seeds = range(options.seed, options.seed + options.sequences)
            results = compare(seeds, image), full_disk.compare(seeds[::5], image)
            return 0 if all(results) else 1
    except subprocess.CalledProcessError as error:
        parser.exit(2, f"{error.cmd[0]} failed: {error.stderr}")
    except (OSError, NotOurImageError) as error:
        parser.exit(2, f"The comparison stopped: {error}\n")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
