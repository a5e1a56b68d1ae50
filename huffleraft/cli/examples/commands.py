"""The argument, the help text and the output of `huffleraft examples`."""

from __future__ import annotations

from pathlib import Path

import click

from huffleraft.shipped import page_path
from huffleraft.system.installing import install_command
from huffleraft.system.standard_streams import exit_codes_text

_EXIT_CODES = {
    0: "the list was printed, or the example is in ./examples",
    2: "a file differs from the example's or cannot be written, or a usage error",
}


@click.command(epilog=exit_codes_text(_EXIT_CODES))
@click.argument("name", required=False, help="The example to copy. Default: list them all.")
def examples(name: str | None) -> None:
    """List the examples, or copy one into ./examples.

    No file is ever overwritten. The list ends with the path of the manual.
    """
    from huffleraft.cli.examples.files import copy_example, read_index

    index = read_index()
    names = [example.source.name.removesuffix(".py") for example in index.values()]
    if name is None:
        for listed, example in zip(names, index.values(), strict=True):
            print(f"{listed:{max(map(len, names))}}  {example.summary}")
        print("\n`huffleraft examples NAME` copies one into ./examples.")
        print(f"Manual: {page_path('README.md')}")
        return
    if (stem := Path(name).stem) not in index:
        raise click.BadParameter(f"there is no example {name!r}; choose from {', '.join(names)}")
    example = index[stem]
    destination = Path("examples", example.source.name)
    try:
        written = copy_example(example.source, destination)
    except OSError as error:
        path = str(error.filename or destination)
        raise click.BadParameter(f"cannot write {path!r}: {error.strerror}") from None
    print(f"Copied {destination}." if written else f"{destination} is already here.")
    if example.install:
        lines = (line.replace("pip install", install_command()) for line in example.install)
        print("To install what it needs:", *lines, sep="\n    ")
    else:
        print("It needs nothing else.")
    print(f"Guide: {page_path(example.guide)}")
