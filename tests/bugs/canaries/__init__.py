"""A canary is a test run with a deliberately planted bug. It proves that the checks catch the bug.

    python -m tests.bugs.canaries [--only NAME] [--seed N] [--simulated]

Each canary has a short schedule that is designed to trigger its bug every time. The bug's
`PlantedBug` record names the check that should catch it. The canary passes only if that check
fails; the failure of a different check does not count. The canary `none` is the control run,
which has no bug. It runs through the same scenarios, and must pass every check.
"""
