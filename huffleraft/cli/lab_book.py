"""`huffleraft lab book`: read the book in a terminal or a browser."""

from __future__ import annotations

import click

from huffleraft.system.standard_streams import exit_codes_text

_EXIT_CODES = {
    0: "the text was printed, or the server was stopped by Ctrl-C or SIGTERM",
    2: "there is no such page or section, or a usage error",
    15: "no port can be used",
}


@click.command(epilog=exit_codes_text(_EXIT_CODES))
@click.argument(
    "place",
    required=False,
    metavar="[PAGE[#SECTION]]",
    help="Such as labs, 7 or 07-disks#the-rule. Default: list the pages.",
)
@click.option("--browser", is_flag=True, help="Serve the book with its pictures on 127.0.0.1.")
def book(*, place: str | None, browser: bool) -> None:
    """Read the book about Raft. This needs no internet connection."""
    from rich.console import Console

    from huffleraft.cli.playground import fail, serve
    from huffleraft.lab.book import pages, text, web

    try:
        page, anchor = pages.find(place or pages.INTRODUCTION)
    except pages.NotInBook as error:
        fail(str(error))
    name = f"{page}#{anchor}" if anchor else page
    if browser:
        serve("The book", f"book/{name}", web.files())
    elif place:
        print(text.render(page, anchor, Console()), end="\n\n")
        if anchor:
            print(f"The whole page: {pages.COMMAND} {page}")
        print(f"With pictures:  {pages.COMMAND} {name} --browser")
    else:
        print(f"{pages.contents()}\n\nRead a page:   {pages.COMMAND} labs")
        print(f"With pictures: {pages.COMMAND} --browser")
