"""The parts of the project that can be mutated, and the tests that must catch their mutants."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Part:
    """A part of the project to mutate: its source files, and the pytest arguments that test it."""

    title: str
    sources: tuple[str, ...]
    tests: tuple[str, ...]
    excluded: tuple[str, ...] = ()
    deep: bool = True
    """Whether the tests that are marked `deep` run against each mutant too."""
    plugins: tuple[str, ...] = ()
    """The modules of this package that pytest loads only for this part."""

    @property
    def package(self) -> str:
        """The top-level package that holds the sources."""
        return self.sources[0].partition("/")[0]

    def module_of(self, mutant: str) -> str:
        """Return the name of the module that contains *mutant*, relative to this part's folder."""
        folder = self.sources[0].rpartition("/")[0].replace("/", ".")
        return mutant.rpartition(".")[0].removeprefix(f"{folder}.")


PARTS = {
    "core": Part(
        "The core",
        sources=("huffleraft/core/*.py",),
        excluded=("huffleraft/core/invariants/*", "huffleraft/core/policies/readiness.py"),
        deep=False,
        tests=(
            "tests/huffleraft/core",
            "tests/verification/properties/test_any_schedule.py",
            "--ignore=tests/huffleraft/core/test_patches.py",
            "--ignore=tests/huffleraft/core/test_every_message.py",
        ),
    ),
    "driver": Part(
        "The driver",
        sources=(
            "huffleraft/driver/*.py",
            "huffleraft/journal_file.py",
            "huffleraft/snapshot_files.py",
        ),
        deep=False,
        plugins=("empty_caches", "cpu_limit"),
        tests=(
            "tests/huffleraft/driver",
            "tests/huffleraft/test_journal_file.py",
            "tests/huffleraft/test_journal_mixtures.py",
            (
                "-k not reveal_each_missing_sync"  # It patches the text of the source.
                " and not second_process_is and not a_forked_child"  # They cannot import mutmut.
                " and not a_fault_at_any_call"  # It takes almost as long as all the others.
            ),
        ),
    ),
    "checkers": Part(
        "The checkers",
        sources=("jepsen_lite/checkers/*.py",),
        tests=(
            "tests/jepsen_lite/checkers",
            "tests/jepsen_lite/workload/catalogue/test_definitions.py",
            "tests/jepsen_lite/workload/catalogue/test_findings.py",
            "tests/jepsen_lite/history/test_other_tools.py",
            "tests/jepsen_lite/cli/test_check.py",
            "tests/jepsen_lite/cli/test_check_inputs.py",
            "-k not test_each_trap_catches_the_rule",  # It patches the text of the source.
        ),
    ),
    "evidence": Part(
        "The evidence rules",
        sources=(
            "jepsen_lite/run_checks/*evidence*",
            "jepsen_lite/run/recovery/waits/requests*",
            "jepsen_lite/run/recovery/diagnosis*",
        ),
        tests=("tests/jepsen_lite/run_checks/test_evidence*.py", "tests/jepsen_lite/run/recovery"),
    ),
}
"""The parts by name. A `*` in *sources* also matches the files in subfolders."""
