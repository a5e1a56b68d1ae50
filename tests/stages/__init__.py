"""Divides the checks among `make test`, `.ci/run` and `.ci/run full`.

`table` reads .ci/stages.toml, and `runner` runs its stages. `resuming` remembers which ones passed.
The others are pytest plugins: `selection` chooses a stage's tests, `splitting` divides their files
among processes, and `skips` fails a skipped test in CI.
"""
