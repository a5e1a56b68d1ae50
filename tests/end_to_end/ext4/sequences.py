"""Sequences of calls. A call is the name of a method of both `Real` and `Model`, and arguments."""

from random import Random

PAGE = 4096
NAMES = ["a", "b", "z", "t", "d/t"]
OFFSETS = [0, 0, 50, 100, 700, PAGE, 5000, 2 * PAGE, 3 * PAGE]
LENGTHS = [1, 100, 700, PAGE, 5000, 2 * PAGE]
STAMPED = 1000
"""Stands for any time that does not come from `utime`."""

# The kernel can do these at any time. They are forced on ext4, and hidden from the model.
BACKGROUND = {"background_write": 5, "background_commit": 3}
WEIGHTS = BACKGROUND | {
    "create": 4,
    "append": 7,
    "write": 6,
    "truncate": 3,
    "fallocate": 2,
    "close": 2,
    "rename": 4,
    "link": 1,
    "unlink": 1,
    "chmod": 2,
    "utime": 2,
    "fsync": 2,
    "fdatasync": 3,
    "sync_directory": 1,
    "write_dsync": 1,
    "write_direct": 1,
    "sync_file_range": 1,
}

# Writing page by page lets the kernel write the pages back separately.
SETUP = [
    ("mkdir", "d"),
    *(("create", name) for name in "abz"),
    ("append", "a", 100, 255),
    *[("append", "b", PAGE, 254), ("append", "z", PAGE, 0)] * 3,
    *(("utime", name, 100) for name in "abz"),
    *(("fsync", name) for name in "abz"),
    ("sync_directory", ""),
]

# These come first, because a simpler model gets each of them wrong.
KNOWN = [
    [("append", "a", 100, 1), ("create", "t"), ("fsync", "t")],
    [("create", "t"), ("append", "t", 5000, 1), ("rename", "t", "a"), ("sync_directory", "")],
    [("create", "t"), ("write", "z", 0, 100, 1), ("fdatasync", "z")],
    [("write", "z", 0, 2 * PAGE, 1), ("background_write", "z", PAGE, PAGE)],
    [("write", "z", 0, 100, 1), ("write_dsync", "z", 2 * PAGE, 100, 2)],
    [("write", "a", 0, 50, 1), ("background_write", "a", 0, PAGE), ("write", "a", 50, 50, 2)],
    [("truncate", "a", 50), ("background_write", "a", 0, PAGE)],
    [("append", "a", 1, 1), ("background_commit",), ("create", "t"), ("fsync", "a")],
    [("fallocate", "b", 3, 700, 2 * PAGE), ("sync_directory", "")],
    [("write", "a", PAGE, 100, 1), ("write_dsync", "a", 100, 100, 2)],
    [("chmod", "a", 0o600), ("fdatasync", "a")],
    [("rename", "a", "t"), ("utime", "b", 1), ("fsync", "b"), ("utime", "z", 2)],
]


def sequence(seed):
    """Return up to twelve calls. Each write has a byte value of its own, or writes zeros."""
    if seed < len(KNOWN):
        return KNOWN[seed]
    random, calls = Random(seed), []
    files = {name: name for name in "abz"}
    kinds = random.sample(list(WEIGHTS), random.randint(5, len(WEIGHTS)))
    name, count = None, random.randint(3, 12)
    for step, kind in enumerate(random.choices(kinds, [WEIGHTS[k] for k in kinds], k=count), 1):
        if name not in files or random.random() < 0.35:
            name = random.choice(sorted(files))
        free = [each for each in NAMES if each not in files]
        offset, length = random.choice(OFFSETS), random.choice(LENGTHS)
        byte = step if random.random() < 0.9 else 0
        match kind:
            case "create" if free:
                name = random.choice(free)
                files[name] = step
                calls.append((kind, name))
            case "link" if free:
                files[free[0]] = files[name]
                calls.append((kind, name, free[0]))
            case "rename" if files.get(to := random.choice(NAMES)) != files[name]:
                calls.append((kind, name, to))
                files[to], name = files.pop(name), to
            case "unlink" if len(files) > 1:
                del files[name]
                calls.append((kind, name))
            case "create" | "link" | "rename" | "unlink":
                pass
            case _:
                arguments = {
                    "append": (name, length, byte),
                    "write": (name, offset, length, byte),
                    "write_dsync": (name, offset, length, byte),
                    "write_direct": (name, offset // PAGE * PAGE, PAGE, byte),
                    "truncate": (name, random.choice((0, offset))),
                    "fallocate": (name, random.choice((0, 0, 1, 3, 16, 17)), offset, length),
                    "chmod": (name, 0o600 + step),
                    "utime": (name, step),
                    "sync_file_range": (name, offset, length),
                    "background_write": (name, offset, length),
                    "background_commit": (),
                    "sync_directory": (random.choice(("", "d")),),
                }
                calls.append((kind, *arguments.get(kind, (name,))))
    return calls


def play(calls, system):
    for name, *arguments in [*SETUP, *calls]:
        getattr(system, name)(*arguments)
    return system
