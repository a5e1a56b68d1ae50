"""Compares a port of the core, in any language, with the core itself, step by step.

The core drives every run, and the port only has to return the same effects for each event.

- `protocol` defines the lines that go to and from the port, and `port` runs its program.
- `tour` lists the runs, from simple to hard. `rule_cases` and `policy_cases` enumerate small cases
  in `tables`. `generated` writes random runs, from the moves in `moves` and `made_up`, which
  choose with a `chooser`.
- `runs` makes the `calls` of one run, and shrinks it if the port differs.
- `command` performs them all and gives the verdict, which `report` explains.

docs/learn/porting-the-core.md is the guide.
"""
