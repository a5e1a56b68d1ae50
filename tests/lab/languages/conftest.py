from functools import cache

import pytest

from tests.lab.languages.labs import Lab


@pytest.fixture(scope="session")
def labs(tmp_path_factory):
    """Return the lab of a language. Tests share it to build faster, and each writes its server."""
    root = tmp_path_factory.mktemp("labs") / "my projects"
    (root / ".git").mkdir(parents=True)  # Neither a repository nor a workspace may break a build.
    (root / "Cargo.toml").write_text("[workspace]\n")
    return cache(lambda language: Lab(root / language, language))
