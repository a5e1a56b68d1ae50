"""Describe the code that determines a run, so that a campaign can refuse workers that differ."""

from __future__ import annotations

import hashlib
import inspect
import platform
import sys
from collections.abc import Iterable
from importlib import metadata
from pathlib import Path
from typing import Final

import huffleraft
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.classes.loading import class_named
from huffleraft.shipped import IN_WHEEL

_PACKAGES: Final = (Path(huffleraft.__file__).parent, Path(__file__).parents[1])


def read_version(machine: str | None) -> str:
    """Describe the installed release, its source files and Python, in words for an error message.

    For a replicated class *machine*, also describe its module and Hypothesis, which generates the
    arguments of its methods.
    """
    sources = (
        path
        for package in _PACKAGES
        for path in sorted(package.rglob("[!.]*.py"))
        if IN_WHEEL not in path.parents  # so that a checkout and its wheel have the same version
    )
    version = (
        f"huffleraft {huffleraft.__version__} (source {_hash(sources)}) on "
        f"{platform.python_implementation()} {sys.version_info.major}.{sys.version_info.minor}"
    )
    if machine is None:
        return version
    try:
        module = Path(inspect.getfile(class_named(machine)))
        hypothesis = metadata.version("hypothesis")
    except ConfigurationInvalid:
        return f"{version} without {machine}"
    except metadata.PackageNotFoundError:
        return f"{version} without Hypothesis"
    return f"{version} with {machine} (source {_hash([module])}) and Hypothesis {hypothesis}"


def _hash(files: Iterable[Path]) -> str:
    total = hashlib.sha256()
    for file in files:
        total.update(file.name.encode() + hashlib.sha256(file.read_bytes()).digest())
    return total.hexdigest()[:12]
