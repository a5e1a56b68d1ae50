"""Check that a crash test finds the defects in docs/jepsen-lite/crash-defects.md, and no others."""
