"""Build the site in build/site. A dead link or a missing symbol fails the build."""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import yaml
from rich.console import Console

from docs.site import bundle, links, pyodide, reference
from docs.site.pages import Copier
from docs.site.paths import ROOT, SiteError, pages

HERE = Path(__file__).parent
BUILD = ROOT / "build"


def build(console: Console) -> Path:
    """Build the site, and return its directory."""
    source, site = BUILD / "site-source", BUILD / "site"
    for folder in (source, site):
        shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(HERE / "assets", source / "assets")
    with console.status("Drawing the figures and copying the pages") as status:
        copier = Copier(ROOT, source, pages(ROOT))
        for file in copier.pages:
            copier.copy(file)
        api = reference.write(ROOT, source)
        status.update("Recording the playground's stories")
        bundle.write(source / "playground", pyodide.install(BUILD), book="../book/index.html")
        status.update("Rendering the pages")
        _render(_configuration(list(copier.pages.values()), api.navigation))
        (site / "404.html").unlink(missing_ok=True)  # its links assume the root of a host
        status.update("Checking the links")
        if found := list(links.problems(site, api.urls)):
            raise SiteError("\n".join(found))
    return site


def _configuration(names: list[str], api: list[object]) -> dict[str, Any]:
    """Return Zensical's configuration. Each ``FOLDER/*`` in the navigation lists its pages."""
    text = (HERE / "zensical.yml").read_text("utf-8")

    def expand(entry: Any) -> Any:
        if isinstance(entry, dict):
            return {title: expand(value) for title, value in entry.items()}
        if not isinstance(entry, list):
            return entry
        expanded = []
        for item in entry:
            if isinstance(item, str) and item.endswith("*"):
                expanded += [one for one in names if one.startswith(item[:-1]) and one not in text]
            else:
                expanded.append(expand(item))
        return expanded

    configuration: dict[str, Any] = yaml.safe_load(text)
    configuration["nav"] = [*expand(configuration["nav"]), {"API": api}]
    listed = json.dumps(configuration["nav"])
    if missing := [name for name in names if f'"{name}"' not in listed]:
        raise SiteError(f"add {', '.join(missing)} to the navigation in docs/site/zensical.yml")
    return configuration


def _render(configuration: dict[str, Any]) -> None:
    file = BUILD / "zensical.yml"
    file.write_text(yaml.safe_dump(configuration, sort_keys=False), encoding="utf-8")
    # Without --clean, Zensical would reuse pages whose docstrings have changed since.
    command = [sys.executable, "-m", "zensical", "build", "--clean", "--strict", "-f", str(file)]
    done = subprocess.run(command, cwd=BUILD, capture_output=True, text=True, check=False)
    if done.returncode:
        raise SiteError(f"Zensical failed:\n{done.stdout}{done.stderr}")


def main() -> int:
    """Build the site, and return the exit code."""
    argparse.ArgumentParser(prog="python -m docs.site", description=__doc__).parse_args()
    try:
        site = build(Console(stderr=True)).relative_to(ROOT)
    except SiteError as error:
        sys.stderr.write(f"make site: {error}\n")
        return 1
    except KeyboardInterrupt:
        return 130
    sys.stdout.write(f"To read the site: python3 -m http.server --bind 127.0.0.1 -d {site}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
