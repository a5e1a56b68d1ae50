"""Jujutsu: after a power loss, the repository can refer to a damaged Git object. It needs `jj`."""

from jepsen_lite import crash_test

setup = "jj git init --no-colocate"

run = "jj describe --message new"

check = "jj log --ignore-working-copy"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup, states=20))
