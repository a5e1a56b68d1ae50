"""The verdicts that releases have given the services, and those that are therefore required."""

import csv
from enum import IntEnum
from pathlib import Path

RECORDS = Path(__file__).with_name("verdicts.csv")

MODES = {"plain": (), "fail-on-gaps": ("--fail-on-gaps",)}
"""The ways in which each service is run, with their options."""


class Verdict(IntEnum):
    """The outcome of a run, from the worst for a correct service to the best."""

    ERROR = 0
    FALSE = 1
    UNKNOWN = 2
    PASS_IN_PART = 3
    PASS = 4

    def __str__(self):
        return self.name.lower().replace("_", " ")

    @classmethod
    def parse(cls, text):
        return cls[text.upper().replace(" ", "_")]

    @classmethod
    def of_run(cls, exit_code, gaps):
        """Return the verdict of a run, given the *gaps* in its `results.json`."""
        if exit_code == 0 and any(gap["effect"] == "narrows" for gap in gaps):
            return cls.PASS_IN_PART
        return {0: cls.PASS, 1: cls.FALSE, 2: cls.UNKNOWN}.get(exit_code, cls.ERROR)


def read_records(path=RECORDS):
    """Return the recorded verdicts, as `{(service, release): {mode: verdict}}`."""
    return {
        (row["service"], row["release"]): {mode: Verdict.parse(row[mode]) for mode in MODES}
        for row in csv.DictReader(path.read_text("utf-8").splitlines())
    }


def write_records(records, path=RECORDS):
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.DictWriter(file, ["service", "release", *MODES], lineterminator="\n")
        writer.writeheader()
        for (service, release), verdicts in sorted(records.items()):
            writer.writerow({"service": service, "release": release, **verdicts})


def required_verdict(records, service, mode):
    """Return the best recorded verdict, or the service's sufficient one if that is lower."""
    given = [verdicts[mode] for (name, _), verdicts in records.items() if name == service.name]
    return min(max(given, default=Verdict.PASS), service.sufficient.get(mode, Verdict.PASS))
