"""Reads options from flags, environment variables and a configuration file.

A flag overrides a variable, a variable overrides the file, and the file overrides the default.
Everything is derived from the command's own list of options. For example, `--data-dir` gets the
variable HUFFLERAFT_DATA_DIR, the key `data-dir` in the file, and a row in `config show`. A new
option therefore needs no changes here.

The file is TOML without tables, and may contain only options of the command that reads it. Each
error in it is reported in one sentence that names the file and the key.
"""

from __future__ import annotations

import inspect
import types
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, TypeAlias, Union, get_args, get_origin, get_type_hints

import typer
from typer.core import TyperCommand

from huffleraft.errors import ConfigurationInvalid
from huffleraft.system.text_files import InvalidUtf8, parse_toml, read_text

_FILE = "--config"

_TOML_TYPES: dict[type, tuple[tuple[type, ...], str]] = {
    bool: ((bool,), "true or false"),
    int: ((int,), "a whole number"),
    float: ((int, float), "a number"),
}
_TEXT = ((str,), "a string")

Setting: TypeAlias = Any
"""Typer's object for one option of a command. Typer does not export its class."""


class ConfigurableCommand(TyperCommand):
    """A command whose options can also be set by environment variables or in a file."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        for setting in list_settings(self):
            setting.envvar = f"HUFFLERAFT_{setting_key(setting).replace('-', '_').upper()}"
            setting.show_envvar = True

    def invoke(self, ctx: Any) -> Any:
        """Run the command.

        If it raises ConfigurationInvalid, extend the message to say which options were set by
        environment variables or by the configuration file.
        """
        try:
            return self.run(self.build_options(ctx))
        except ConfigurationInvalid as error:
            keys: dict[str | None, list[str]] = {}
            for setting in list_settings(self):
                kind, origin = find_origin(ctx, setting)
                if kind in {"environment", "file"}:
                    keys.setdefault(origin, []).append(setting_key(setting))
            if not keys:
                raise
            sources = "; ".join(
                f"{origin} sets {', '.join(names)}" for origin, names in keys.items()
            )
            raise ConfigurationInvalid(f"{error.why} ({sources})") from error

    def build_options(self, ctx: Any) -> Any:
        """Call the command's callback with the parsed options, and return its result."""
        return super().invoke(ctx)

    def run(self, options: Any) -> Any:
        """Do the command's work with the result of `build_options`.

        Override this if the command's callback only builds an options object.
        """
        return options


def list_settings(command: Any) -> list[Setting]:
    """Return the options of *command*, without its positional arguments."""
    return [one for one in command.params if one.param_type_name == "option"]


def setting_key(setting: Setting) -> str:
    """Return the key of *setting* in a configuration file: its flag without the leading dashes."""
    name: str = setting.opts[0]
    return name.removeprefix("--")


def find_origin(ctx: Any, setting: Setting) -> tuple[str, str | None]:
    """Return where the value of *setting* came from, as a pair (source, name).

    The source is "flag", "environment", "file" or "default". The name identifies the flag, variable
    or file, and is None for "default".
    """
    source = ctx.get_parameter_source(setting.name)
    match source.name if source is not None else None:
        case "COMMANDLINE":
            return "flag", str(setting.opts[0])
        case "ENVIRONMENT":
            return "environment", str(setting.envvar)
        case "DEFAULT_MAP":
            return "file", str(ctx.params["config"])
        case _:
            return "default", None


# The configuration file.


def _read_file(ctx: typer.Context, path: Path | None) -> Path | None:
    """Load the file at *path*, and use its values as the defaults of the other options.

    Raise an ExceptionGroup with one ConfigurationInvalid for each bad key or value.
    """
    if path is None:
        return None
    settings = {
        setting_key(one): one for one in list_settings(ctx.command) if _FILE not in one.opts
    }
    values, errors = {}, []
    for key, value in _load_toml(path).items():
        try:
            setting = _find_setting(ctx, path, key, settings)
            values[setting.name] = _validate(ctx, path, setting, value)
        except ConfigurationInvalid as error:
            errors.append(error)
    if errors:
        raise ExceptionGroup(f"{path} is invalid", errors)
    ctx.default_map = values
    return path


ConfigOption = Annotated[
    Path | None,
    typer.Option(
        _FILE,
        metavar="FILE",
        is_eager=True,
        callback=_read_file,
        help="Read options from this TOML file. Flags and environment variables override it.",
    ),
]


def _load_toml(path: Path) -> Mapping[str, object]:
    import tomllib  # imported here because most runs have no file

    try:
        return parse_toml(read_text(path))
    except OSError as error:
        raise ConfigurationInvalid(
            f"{path} cannot be read: {error.strerror}; give the path of a TOML file"
        ) from None
    except InvalidUtf8 as stray:
        raise ConfigurationInvalid(f"{path}, {stray}") from None
    except (tomllib.TOMLDecodeError, UnicodeDecodeError) as error:
        raise ConfigurationInvalid(f"{path} is not valid TOML: {error}") from None


def _find_setting(
    ctx: typer.Context, path: Path, key: str, settings: Mapping[str, Setting]
) -> Setting:
    if key not in settings:
        raise ConfigurationInvalid(
            f"{path} has the key {key!r}, which is not an option of {ctx.command.name}; "
            f"the options are {', '.join(sorted(settings))}"
        )
    return settings[key]


def _validate(ctx: typer.Context, path: Path, setting: Setting, value: object) -> object:
    """Validate a value from the file, and return it in the form that typer parses.

    Raise ConfigurationInvalid if it has the wrong TOML type or the option rejects it.
    """
    wanted, kind = _TOML_TYPES.get(_declared_type(ctx, setting), _TEXT)
    if type(value) not in wanted:
        raise ConfigurationInvalid(
            f"{path} has {setting_key(setting)} = {value!r}, but the value must be {kind}"
        )
    text = value if isinstance(value, bool) else str(value)
    try:
        setting.process_value(ctx, text)
    except typer.BadParameter as error:
        reason = error.message.removeprefix("Value error, ")
        raise ConfigurationInvalid(
            f"{path} has an invalid value for {setting_key(setting)}: {reason}"
        ) from None
    return text


def _declared_type(ctx: typer.Context, setting: Setting) -> type:
    """Return the type that the command declares for *setting*, ignoring `| None`."""
    # never None
    hints = get_type_hints(inspect.unwrap(ctx.command.callback))  # type: ignore[arg-type]
    hint = hints[setting.name]
    if get_origin(hint) in {Union, types.UnionType}:
        hint = next(one for one in get_args(hint) if one is not type(None))
    return hint if isinstance(hint, type) else str
