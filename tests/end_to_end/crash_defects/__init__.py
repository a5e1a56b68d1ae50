"""Check that a crash test finds the defects in docs/defects.md, and no others."""
