"""Make the same calls on a nearly full ext4 and on the model, and compare what each returns."""
# ruff: noqa: T201  # it reports to the terminal

import errno
import shutil
from collections import Counter
from contextlib import ExitStack
from itertools import count
from math import inf
from random import Random
from unittest import mock

from jepsen_lite.crashes.recorder import Filling, ServingRecorder
from jepsen_lite.crashes.recording import FULL, SHORT, StillDisk
from jepsen_lite.crashes.space import Space
from jepsen_lite.plan import CrashModel
from tests.end_to_end.ext4.model import Model
from tests.end_to_end.ext4.real import Real, paths_in
from tests.end_to_end.ext4.sequences import LENGTHS, OFFSETS, PAGE

SETUP = [("create", "a"), ("append", "a", 100, 255), ("create", "b"), ("append", "b", 5000, 254)]
SETUP += [("fsync", "a"), ("fsync", "b")]
FREE_MAX = 3


def all_or_nothing(space, inode, offset, size, fitting=Space.fitting):
    return size * (fitting(space, inode, offset, size) == size)


PLANTED = {
    "no write is short": (Space, "fitting", all_or_nothing),
    "an overwrite needs space": (StillDisk, "holes", lambda *_: [range(1)]),
    "the free space never changes": (Space, "_used", lambda _: 0),
}


def sequence(seed):
    """Return a number of free pages, and some calls.

    None preallocates beyond the end of a file. ext4 frees such pages when an append fails, and the
    model does not.
    """
    random, calls = Random(seed), []
    for step in range(1, 9):
        name, other = random.sample("ab", 2)
        offset, length = random.choice(OFFSETS), random.choice(LENGTHS)
        choices = [
            *[[("append", name, length, step)], [("write", name, offset, length, step)]] * 4,
            *([("fallocate", name, mode, offset, length)] for mode in (0, 0, 3)),
            [("truncate", name, offset)],
            [("fsync", name)],
            [("unlink", name), ("create", name)],
            [("rename", name, other), ("create", name)],
            [("mkdir", f"d{step}")],
            [("symlink", f"s{step}", random.choice((59, 60)))],
        ]
        calls += random.choice(choices)
    return random.randint(0, FREE_MAX), calls


def result_of(system, name, *arguments):
    try:
        result = getattr(system, name)(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    return result if isinstance(result, int) else "ok"


def on_the_model(free, calls, errors=None):
    model = Model()
    model.folder.disk = StillDisk(CrashModel.EXT4, now=0)
    for call in SETUP:
        result_of(model, *call)
    recorder = model.folder.disk = ServingRecorder(model.disk, Filling(free, inf))
    recorder.space.grant(free + 1)  # From now on, freed pages count.
    results = [result_of(model, *call) for call in calls]
    if errors is not None:
        errors.update(event.error for event in recorder.events)
    return results, model.files()


def on_ext4(free, calls, image):
    def make(*call):
        with ExitStack() as descriptors:
            return result_of(Real(folder, descriptors), *call)

    (folder := image.root / "files").mkdir()
    for call in SETUP:
        make(*call)
    make("sync_directory", "")  # This releases the blocks of the previous sequence.
    make("create", "../spare")
    make("fallocate", "../spare", 0, 0, FREE_MAX * PAGE)
    make("mkdir", "../ballast")
    make("create", "../ballast/file")
    make("fallocate", "../ballast/file", 0, 0, image.file.stat().st_size)
    for number in count():  # That can leave a few blocks.
        if make("mkdir", f"../ballast/{number}") != "ok":
            break
    make("truncate", "../spare", (FREE_MAX - free) * PAGE)
    make("sync_directory", "")
    results = [make(*call) for call in calls]
    files = {name: path.read_bytes() for name, path in paths_in(folder).items()}
    make("unlink", "../spare")
    shutil.rmtree(image.root / "ballast")
    shutil.rmtree(folder)
    return results, files


def stops_earlier(calls, real, ours):
    """Return whether the first difference is a short write of which ext4 accepts fewer pages.

    A kernel with large folios allocates several pages at once, or none of them.
    """
    for call, theirs, size in zip(calls, real, ours, strict=True):
        if theirs != size:
            accepted = 0 if theirs == "ENOSPC" else theirs
            return isinstance(size, int) and accepted < size < call[-2]
    return False


def compare(seeds, image):
    """Print the differences and the totals, and return whether there was no difference."""
    known = [(case, on_ext4(*case, image)) for case in map(sequence, range(20))]
    matching = [(case, real) for case, real in known if on_the_model(*case) == real]
    for name, patch in PLANTED.items():
        with mock.patch.object(*patch):
            if all(on_the_model(*case) == real for case, real in matching):
                raise SystemExit(f"The comparison missed a planted error: {name}.")
        print(f"Caught a planted error: {name}.")
    same, earlier, errors = 0, 0, Counter()
    for seed in seeds:
        free, calls = sequence(seed)
        real, ours = on_ext4(free, calls, image), on_the_model(free, calls, errors)
        if real == ours:
            same += 1
        elif stops_earlier(calls, real[0], ours[0]):
            earlier += 1
        else:
            print(f"With {free} free pages, the model differs (--seed {seed} --sequences 1):")
            for call, *results in zip(calls, real[0], ours[0], strict=True):
                print(" ", *call, "-> {} on ext4, {} on the model".format(*results))
    print(
        f"{len(seeds)} sequences on a nearly full disk, with {errors[SHORT]} short writes and "
        f"{errors[FULL]} refusals: {same} had the same results and files. "
        f"In {earlier}, ext4 cut a short write earlier."
    )
    return same + earlier == len(seeds)
