"""Accept the command lines of `maelstrom test`, by translating them before they are parsed."""

import re
import shlex
import sys
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

import click

from jepsen_lite.support.exits import UsageError

HELP: Final = (
    "--bin implies --target maelstrom, which also accepts the options of `maelstrom test`, such as "
    "--node-count, --nemesis, --concurrency, --latency, --topology and --consistency-models."
)

_RENAMED: Final = {
    "--node-count": "--nodes",
    "--nemesis": "--faults",
    "--consistency-models": "--consistency",
    "--test-count": "--seeds",
}
_TARGET_OPTIONS: Final = {
    "--concurrency": "concurrency",
    "--key-count": "key-count",
    "--latency": "latency",
    "--latency-dist": "latency-dist",
    "--max-txn-length": "max-txn-length",
    "--max-writes-per-key": "max-writes-per-key",
    "--nemesis-interval": "fault-seconds",
    "--topology": "topology",
}
_LOG_FLAGS: Final = ("--log-net-send", "--log-net-recv")
_WITHOUT_EFFECT: Final = {
    "--log-stderr": "each node's stderr is always in nodes/NAME/log in the run folder",
    "--logging-json": "the history and the faults are always recorded as JSON",
    "--no-ssh": "the nodes always run on this machine",
}
_UNSUPPORTED: Final = {
    **dict.fromkeys(("-n", "--node", "--nodes-file"), "use --node-count; the first node is n0"),
    **dict.fromkeys(
        ("--username", "--password", "--ssh-private-key", "--strict-host-key-checking"),
        "the nodes run on this machine",
    ),
    "--leave-db-running": "the nodes always stop; --keep keeps their data",
}
_FOREIGN: Final = {*_RENAMED, *_TARGET_OPTIONS, *_LOG_FLAGS, *_WITHOUT_EFFECT, *_UNSUPPORTED}

# Web pages print "--" as a typographic dash. The page of challenge 6c does so.
_DASHES: Final = re.compile(r"[-\u2010-\u2015\u2212]{1,2}(?=[a-z])")


class _Given(NamedTuple):
    """An option with its value, if it has one, or an argument, whose *name* is empty."""

    name: str
    value: str | None

    def __str__(self) -> str:
        return ascii(" ".join(filter(None, self)))


class MaelstromCommand(click.Command):
    """A command that also accepts Maelstrom's options."""

    def make_context(
        self,
        info_name: str | None,
        args: list[str],
        parent: click.Context | None = None,
        **extra: Any,
    ) -> click.Context:
        """Translate *args*, and parse the result."""
        options = [one.to_info_dict() for one in self.params]
        valued = {name for one in options if not one["is_flag"] for name in one["opts"]}
        flags = {name for one in options if one["is_flag"] for name in one["opts"]}
        if "--help" not in args and not extra.get("resilient_parsing"):
            args = translate(args, valued, flags, is_implied=self.name == "test")
        return super().make_context(info_name, args, parent, **extra)


def translate(
    words: Sequence[str], valued: Collection[str], flags: Collection[str], *, is_implied: bool
) -> list[str]:
    """Return *words* in our spelling, or raise `UsageError`.

    *valued* and *flags* are the command's own options with and without a value. If *is_implied*,
    the default target is maelstrom even without --bin.
    """
    given = list(_split(words, {*valued, *_RENAMED, *_TARGET_OPTIONS}, {*flags, *_FOREIGN}))
    last = dict(given)
    if "--target" not in last and (is_implied or "--bin" in last):
        given.insert(0, _Given("--target", "maelstrom"))
    elif last.get("--target") != "maelstrom":
        _refuse_foreign(last.keys(), valued, has_target="--target" in last)
        return _join(given)
    own = [one for one in given if one.name and one.name not in _FOREIGN]
    foreign = [_Given(name, value) for name, value in last.items() if name in _FOREIGN]
    if arguments := [one.value or "" for one in given if not one.name]:
        foreign.append(_Given("", shlex.join(arguments)))
    added = []
    for one in foreign:
        if (ours := _in_our_spelling(one, valued)) is None:
            continue
        same = [other for other in own if _setting(other)[0] == _setting(ours)[0]]
        if differing := [other for other in same if _setting(other) != _setting(ours)]:
            raise UsageError(f"{one} conflicts with {differing[0]}; give only one of them")
        if not same and ours not in added:
            added.append(ours)
    return _join(added + own)


def _split(
    words: Sequence[str], valued: Collection[str], flags: Collection[str]
) -> Iterator[_Given]:
    rest = iter(words)
    for word in rest:
        if word == "--":
            yield from (_Given("", argument) for argument in rest)
            return
        name, equals, value = word.partition("=")
        if (dashes := _DASHES.match(name)) and not dashes[0].isascii():
            bare = name[dashes.end() :]
            name = f"-{bare}" if len(bare) == 1 else f"--{bare}"
            _notice(f"read {word!a}, which has a typographic dash, as {name + equals + value!a}")
        if not name.startswith("-"):
            yield _Given("", word)
        elif not equals and name in valued:
            if (following := next(rest, None)) is None:
                raise UsageError(f"{name} needs a value")
            yield _Given(name, following)
        elif equals and name in flags and name in {*_LOG_FLAGS, *_WITHOUT_EFFECT}:
            raise UsageError(f"{name} takes no value")
        else:
            yield _Given(name, value if equals else None)


def _join(given: Sequence[_Given]) -> list[str]:
    words: list[str] = []
    for name, value in given:
        if value is None:
            words.append(name)
        elif name.startswith("--"):
            words.append(f"{name}={value}")
        elif name:
            words += [name, value]
    arguments = [value or "" for name, value in given if not name]
    return [*words, "--", *arguments] if arguments else words


def _refuse_foreign(names: Collection[str], valued: Collection[str], *, has_target: bool) -> None:
    for name in names:
        if name in _FOREIGN:
            remedy = "leave it out" if has_target else "add --bin PATH to test a Maelstrom node"
            if (ours := _RENAMED.get(name, "")) in valued:
                remedy = f"use {ours}" if has_target else f"{remedy}, or use {ours}"
            raise UsageError(f"{name} works only with the target maelstrom; {remedy}")


def _in_our_spelling(given: _Given, valued: Collection[str]) -> _Given | None:
    name, value = given
    if name in _UNSUPPORTED:
        raise UsageError(f"Maelstrom's option {name} is not supported: {_UNSUPPORTED[name]}")
    if name in _WITHOUT_EFFECT:
        _notice(f"{name} is not needed: {_WITHOUT_EFFECT[name]}")
        return None
    if name == "--test-count" and _RENAMED[name] not in valued:
        if value != "1":
            raise UsageError(f"a run is one test; use `jepsen-lite campaign` with {given}")
        return None
    if name in _RENAMED:
        return _Given(_RENAMED[name], value)
    if name in _LOG_FLAGS:
        return _Given("--option", "log-messages=true")
    return _Given("--option", f"{_TARGET_OPTIONS[name] if name else 'args'}={value}")


def _setting(given: _Given) -> tuple[str, str | None]:
    """Return what *given* sets, and to which value."""
    if given.name != "--option":
        return given.name, given.value
    name, _, value = (given.value or "").partition("=")
    return name.replace("_", "-"), value


def _notice(message: str) -> None:
    print(f"jepsen-lite: {message}", file=sys.stderr)
