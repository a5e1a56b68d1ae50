"""Follow what a tree of processes does in a real directory, and repeat it on a model `Disk`.

This needs no FUSE, no namespaces and no privileges. A seccomp `filter` stops each call that is not
among the harmless ones in `numbers`, and the `tracer` passes it to its handler in `handlers`. A
handler inspects the stopped `call`, lets the kernel execute it, and reads its effect from the real
`files`. The handlers are in `names`, `writes`, `syncs`, `mappings`, `boot_id` and `limits`.

Whatever the tracer cannot follow goes to `Disk.note_unmodelled`, as does any difference that the
final `comparison` finds. `self_test` decides whether tracing can be trusted on this machine.
"""
