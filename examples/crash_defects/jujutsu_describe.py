"""Jujutsu: after a power loss, the repository can refer to a damaged Git object. It needs `jj`.

`jj describe` does not sync the Git object of its new commit. After a power loss, `jj log` can fail
with `Error when reading object`.
"""

from jepsen_lite import crash_test

setup = "jj git init --no-colocate"

run = "jj describe --message new"

check = "jj log --ignore-working-copy"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup, states=20))
