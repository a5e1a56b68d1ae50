"""Record one run of a program, and crash it at every sync. See docs/jepsen-lite/crash-test.md.

The `recorder` runs the program in a `sandbox`, and makes a `recording` of its disk calls and its
output. `states` replays that on the crash model, and the `checker` gives each distinct state to the
user's check. `causes` groups the failures, and `advice` tries `repairs` on them. `sensitivity`
tests the check itself. `stages` puts these steps together, and returns a `result`.
`places` and `links` keep the commands away from the user's real files.
"""
