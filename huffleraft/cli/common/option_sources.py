"""Reads options from flags, environment variables and a configuration file.

A flag overrides a variable, a variable overrides the file, and the file overrides the default.
Everything is derived from the command's own list of options. For example, `--data-dir` gets the
variable HUFFLERAFT_DATA_DIR, the key `data-dir` in the file, and a row in `config show`. A new
option therefore needs no changes here.

The file is TOML without tables, and may contain only options of the command that reads it. Each
error in it is reported in one sentence that names the file and the key.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from huffleraft.errors import ConfigurationInvalid
from huffleraft.system.text_files import InvalidUtf8, parse_toml, read_text

_TOML_TYPES: dict[str, tuple[tuple[type, ...], str]] = {
    "boolean": ((bool,), "true or false"),
    "integer": ((int,), "a whole number"),
    "integer range": ((int,), "a whole number"),
    "float": ((int, float), "a number"),
    "float range": ((int, float), "a number"),
}
"""For the name of each of click's types, the types that the file may use, and their description."""

_TEXT = ((str,), "a string")


class ConfigurableCommand(click.Command):
    """A command whose options can also be set by environment variables or in a file."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        for setting in list_settings(self):
            setting.envvar = f"HUFFLERAFT_{setting_key(setting).replace('-', '_').upper()}"
            setting.show_envvar = True

    def invoke(self, ctx: click.Context) -> Any:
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

    def build_options(self, ctx: click.Context) -> Any:
        """Call the command's callback with the parsed options, and return its result."""
        return super().invoke(ctx)

    def run(self, options: Any, /) -> Any:
        """Do the command's work with the result of `build_options`.

        Override this if the command's callback only builds an options object.
        """
        return options


def list_settings(command: click.Command) -> list[click.Option]:
    """Return the options of *command*, without its positional arguments."""
    return [one for one in command.params if isinstance(one, click.Option)]


def setting_key(setting: click.Option) -> str:
    """Return the key of *setting* in a configuration file: its flag without the leading dashes."""
    name: str = setting.to_info_dict()["opts"][0]
    return name.removeprefix("--")


def find_origin(ctx: click.Context, setting: click.Option) -> tuple[str, str | None]:
    """Return where the value of *setting* came from, as a pair (source, name).

    The source is "flag", "environment", "file" or "default". The name identifies the flag, variable
    or file, and is None for "default".
    """
    match ctx.get_parameter_source(setting.name):
        case click.ParameterSource.COMMANDLINE:
            return "flag", f"--{setting_key(setting)}"
        case click.ParameterSource.ENVIRONMENT:
            return "environment", str(setting.envvar)
        case click.ParameterSource.DEFAULT_MAP:
            return "file", str(ctx.params["config"])
        case _:
            return "default", None


# The configuration file.


def _read_file(ctx: click.Context, option: click.Parameter, path: Path | None) -> Path | None:
    """Load the file at *path*, and use its values as the defaults of the other options.

    Raise an ExceptionGroup with one ConfigurationInvalid for each bad key or value.
    """
    if path is None:
        return None
    settings = {setting_key(one): one for one in list_settings(ctx.command) if one is not option}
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


config_option = click.option(
    "--config",
    type=click.Path(path_type=Path),
    metavar="FILE",
    is_eager=True,
    callback=_read_file,
    help="Read options from this TOML file. Flags and environment variables override it.",
)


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
    ctx: click.Context, path: Path, key: str, settings: Mapping[str, click.Option]
) -> click.Option:
    if key not in settings:
        raise ConfigurationInvalid(
            f"{path} has the key {key!r}, which is not an option of {ctx.command.name}; "
            f"the options are {', '.join(sorted(settings))}"
        )
    return settings[key]


def _validate(ctx: click.Context, path: Path, setting: click.Option, value: object) -> object:
    """Validate a value from the file, and return it in the form that click parses.

    Raise ConfigurationInvalid if it has the wrong TOML type or the option rejects it.
    """
    wanted, kind = _TOML_TYPES.get(setting.type.name, _TEXT)
    if type(value) not in wanted:
        raise ConfigurationInvalid(
            f"{path} has {setting_key(setting)} = {value!r}, but the value must be {kind}"
        )
    text = value if isinstance(value, bool) else str(value)
    try:
        setting.type_cast_value(ctx, text)
    except click.BadParameter as error:
        raise ConfigurationInvalid(
            f"{path} has an invalid value for {setting_key(setting)}: {error.message}"
        ) from None
    return text
