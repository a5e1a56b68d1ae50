"""git: a power loss can undo the creation of a ref, even with `core.fsync=all`.

This is a weak case, because the release is old and the promise is unclear. The manual says that
`core.fsync=all` hardens refs, and that what is not hardened may be lost in an unclean shutdown. git
syncs a new ref's file, but not its directory after the rename. The repository stays intact.
"""

from jepsen_lite import crash_test

# The user's variables and settings could lead git to another repository, or change how it syncs.
ISOLATED = 'git() { env -i PATH="$PATH" GIT_CONFIG_NOSYSTEM=1 git --git-dir=repo "$@"; }; '

setup = ISOLATED + "git init --bare --template= && git config core.fsync all"

run = f"""{ISOLATED}
blob=$(echo hello | git hash-object -w --stdin) && git update-ref refs/tags/v1 $blob && echo tagged
"""

check = ISOLATED + 'if grep -q tagged; then test "$(git cat-file blob v1)" = hello; fi'


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup))
