"""The values in which every check, run, campaign and crash test reports its outcome.

A `verdict` is true, false or unknown. The `gaps` are what a test did not reach or could not see.
`wording` describes both for a reader.
"""
