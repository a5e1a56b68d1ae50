"""Test a server in another language. docs/book/lab-protocol.md describes the protocol.

- `folder` reads `lab.toml`, and builds the program.
- `process` exchanges lines with it, and `stacks` finds the learner's lines in its stack traces.
- `values` decodes messages and saved states, and `responses` decodes the lines that carry them.
- `program` makes all that look like a server class in Python, which is all that the stages know.
"""
