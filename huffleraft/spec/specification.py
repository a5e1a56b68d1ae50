"""Loads the specification's directory: its modules, its models and their expected state counts."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from huffleraft.errors import SpecificationMissing, SpecificationWrong
from huffleraft.shipped import SHARE
from huffleraft.spec.model import Model, used
from huffleraft.spec.report import Counts

PACKAGED = (SHARE / "spec").resolve()
COUNTS = "counts.json"
PREFIX = "MC"
"""The module of every model that TLC explores exhaustively starts with this prefix."""
SIMULATION_PREFIX = "Sim"
"""The prefix of the models that are too large to explore, and that TLC only simulates."""
DEEP_PREFIX = "Deep"
"""The prefix of the models that are too large to check routinely."""


@dataclass(frozen=True, slots=True)
class Specification:
    """A directory of TLA+ modules. Each pair of ``MCName.tla`` and ``MCName.cfg`` is a model."""

    folder: Path

    def modules(self) -> dict[str, str]:
        """Return the text of each module, by name."""
        return {path.stem: _text(path) for path in sorted(self.folder.glob("*.tla"))}

    def models(self) -> dict[str, Model]:
        """Return all models by name. For example, ``MCPreVote`` is named `pre-vote`."""
        found = sorted(path.stem for path in self.folder.glob(f"{PREFIX}*.cfg"))
        return {model_name(module): self.model(module) for module in found}

    def deep_models(self) -> dict[str, Model]:
        """Return the models of the deep tier by name. ``DeepCrashes`` is named `deep-crashes`."""
        found = sorted(path.stem for path in self.folder.glob(f"{DEEP_PREFIX}*.cfg"))
        return {model_name(module): self.model(module) for module in found}

    def simulations(self) -> dict[str, Model]:
        """Return the models that can only be simulated. ``SimEverything`` is named `everything`."""
        found = sorted(path.stem for path in self.folder.glob(f"{SIMULATION_PREFIX}*.cfg"))
        return {model_name(one.removeprefix(SIMULATION_PREFIX)): self.model(one) for one in found}

    def model(self, module: str) -> Model:
        """Load the model that consists of *module* and the .cfg file of the same name."""
        configuration = self.folder / f"{module}.cfg"
        if not configuration.exists():
            raise SpecificationWrong(configuration.name, "the file does not exist")
        modules, text = self.modules(), _text(configuration)
        needed = used(module, modules)
        for name in Model(module, modules, text).situation_modules:
            needed |= used(name, modules)
        return Model(module, needed, text)

    def counts(self) -> dict[str, Counts]:
        """Return the recorded state counts, by model name."""
        file = self.folder / COUNTS
        if not file.exists():
            return {}
        try:
            return {name: Counts(**count) for name, count in json.loads(_text(file)).items()}
        except (ValueError, TypeError, AttributeError) as error:
            raise SpecificationWrong(COUNTS, f"cannot read the counts: {error}") from None

    def record(self, counts: Mapping[str, Counts]) -> None:
        """Save *counts*, which maps model names to their expected numbers of states.

        A model that is not in *counts* keeps its saved numbers, unless the model no longer exists.
        """
        existing = self.models() | self.deep_models()
        kept = {name: count for name, count in self.counts().items() if name in existing}
        lines = (
            f"  {json.dumps(name)}: {json.dumps(asdict(count))}"
            for name, count in sorted({**kept, **counts}.items())
        )
        file = self.folder / COUNTS
        file.write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="utf-8")


def find_specification(folder: Path | None = None) -> Specification:
    """Return the specification in *folder*. Raise SpecificationMissing if there is none.

    Without a *folder*, use the first of these that has a TLA+ module: the current directory,
    ``./spec``, and the specification that comes with the package.
    """
    places = [folder] if folder else [Path(), Path("spec"), PACKAGED]
    for place in places:
        if any(place.glob("*.tla")):
            return Specification(place.resolve())
    raise SpecificationMissing(tuple(map(str, places)))


def model_name(module: str) -> str:
    """Return the model name for *module*. For example, ``MCFigure8`` becomes `figure8`."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", module.removeprefix(PREFIX)).lower()


def _text(file: Path) -> str:
    return file.read_text(encoding="utf-8")
