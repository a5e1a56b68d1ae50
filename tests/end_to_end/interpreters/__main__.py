"""Check the core and the driver on the newest interpreter of each kind that is installed.

Interpreters are looked for in build/interpreters, on the PATH, in pyenv and in npm's global
packages. Each must pass the checks, and produce the same digest as the Python that runs this
program. The exit code is 1 if an interpreter fails or cannot be installed. A missing interpreter is
reported, but is not an error.
"""
# ruff: noqa: T201  # it prints a table

import argparse
import sys

from tests.end_to_end.interpreters import finding

CHECKS = "-m", "tests.end_to_end.interpreters.checks"


def check(command, expected=None):
    """Run the checks on one interpreter. Return a hash of the results, and any error message."""
    done = finding.run(*command, *CHECKS)
    digest = done.stdout.strip()
    if done.returncode or not digest:
        return digest, f"{' '.join(command)} exited with {done.returncode}:\n{done.stderr.strip()}"
    if expected not in (None, digest):
        return digest, f"{' '.join(command)} produced the digest {digest} instead of {expected}"
    return digest, None


def print_row(kind, version, result, error=None):
    print(f"{kind:15}{'.'.join(map(str, version)):9}{result}", flush=True)
    if error:
        print(error, file=sys.stderr, flush=True)


def check_all(found, install_errors):
    """Check each kind of interpreter, and print a row for it. Return True if none failed."""
    print(f"{'interpreter':15}{'Python':9}result")
    expected, error = check((sys.executable,))
    print_row("this Python", sys.version_info[:3], "FAILED" if error else "passed", error)
    if error:
        return False
    has_failed = False
    for kind in finding.KINDS:
        if error := install_errors.get(kind):
            print_row(kind, (), "FAILED to install", error)
        elif kind in found:
            _, error = check(found[kind].command, expected)
            print_row(kind, found[kind].version, "FAILED" if error else "passed", error)
        else:
            print_row(kind, (), f"not found; add --install {kind}")
        has_failed |= bool(error)
    return not has_failed


def main(arguments=None):
    parser = argparse.ArgumentParser(
        prog="python -m tests.end_to_end.interpreters", description=__doc__
    )
    parser.add_argument(
        "--install",
        nargs="+",
        choices=finding.KINDS,
        default=(),
        help="first install the pinned release of these into build/interpreters, unless they are "
        "there already. Pyodide comes from npm. CPython comes from conda-forge if micromamba or "
        "conda is on the PATH. Everything else comes from uv.",
    )
    install_errors = {}
    for kind in parser.parse_args(arguments).install:
        print(f"installing {kind} into build/interpreters, unless it is there", flush=True)
        install_errors[kind] = finding.install(kind, finding.folder_of(kind))
    found = finding.find([*finding.installed_commands(finding.BUILD), *finding.system_commands()])
    for kind in install_errors:  # The pinned release is checked, even if there is a newer one.
        found |= finding.find(finding.installed_commands(finding.folder_of(kind)))
    return 0 if check_all(found, install_errors) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
