"""The binary encoding of log entries and messages, shared by the store and the peer transport.

Values are encoded as MessagePack arrays, using msgspec. The decoders do not trust their input,
whether it comes from a socket or a disk. They raise `errors.FrameInvalid` unless the input is
exactly one valid value within the format's limits. The caller must limit the size of the input.
The memory that a decoded value uses is at most a small multiple of that size.
"""
