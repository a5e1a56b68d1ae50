"""Finds the messages in the proxy's streams, so that a fault can hit exactly one of them.

`protocols` splits a stream into messages and labels them, `tracer` records and traps them, and
`keys` recognizes a message when its operation is repeated. Payloads never leave the proxy's
process: every word of a label comes from this package's source.
"""
