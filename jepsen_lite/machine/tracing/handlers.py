"""Which handler follows which system call, and the state that the handlers share."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Collection
from pathlib import Path

from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.tracing import file_system, ptrace
from jepsen_lite.machine.tracing.boot_id import BootId
from jepsen_lite.machine.tracing.call import Call
from jepsen_lite.machine.tracing.closes import Closes
from jepsen_lite.machine.tracing.comparison import first_difference
from jepsen_lite.machine.tracing.files import Files
from jepsen_lite.machine.tracing.gate import Gate
from jepsen_lite.machine.tracing.limits import Limits
from jepsen_lite.machine.tracing.mappings import Mappings
from jepsen_lite.machine.tracing.names import AT_SYMLINK_NOFOLLOW, Names
from jepsen_lite.machine.tracing.steps import Steps
from jepsen_lite.machine.tracing.syncs import Syncs
from jepsen_lite.machine.tracing.writes import Writes
from jepsen_lite.support.visibility import is_hidden


class Handlers:
    """Keeps *disk* the same as *directory*. `Tracer` describes the arguments."""

    def __init__(
        self,
        disk: Disk,
        directory: Path,
        boot_id: str | None,
        gate: Gate | None,
        on_crossing: Callable[[bytes], object] | None,
    ) -> None:
        self._disk = disk
        self._gate = gate
        self._files = files = Files(disk, directory)
        self._closes = Closes(files)
        self.mappings = Mappings(files)
        self._boot_id = BootId(boot_id)
        self._syncs = Syncs(files, self.mappings)
        self._limits = limits = Limits(files, on_crossing)
        self._writes = Writes(files, self.mappings, self._closes, self._syncs, limits, gate)
        self._names = Names(files, self.mappings, self._writes, self._boot_id, limits, gate)
        self.refused = self._limits.refused
        self.gaps = self._syncs.gaps

    def follow(self, call: Call) -> Steps:
        """Handle *call*. If we cannot make sense of it, the kernel normally rejects it too."""
        self._disk.advance(time.time_ns())
        self._closes.collect()
        try:
            if steps := self._dispatch(call):
                yield from steps
        except OSError as error:
            if not ptrace.is_stopped(call.thread):
                return  # It was killed, and took its part of /proc with it.
            why = error.strerror or ""
            if isinstance(error, PermissionError) and is_hidden(call.thread):
                call.name = "a process that has changed its user or is not dumpable"
                why = "that needs CAP_SYS_PTRACE"
            if call.has_run:
                self._limits.note_unfollowed(call, why)
            elif isinstance(error, FileNotFoundError | NotADirectoryError) and call.has_path:
                yield from self._limits.expect_failure(call, why)
            else:
                yield from self._limits.doubt(call, why)

    def open_inodes(self, threads: Collection[int]) -> set[int]:
        """Return the files that *threads* are using."""
        return self._files.opened_by(threads) | self.mappings.mapped_by(threads)

    def release_unused(self, threads: Collection[int]) -> None:
        """Now and then, let go of the files that none of *threads* uses any more."""
        if self._files.is_wasteful:
            in_use = self._files.opened_by(threads) | self.mappings.keep_those_of(threads)
            self._files.release_all_but(in_use.union(self._closes.watched.values()))

    def finish(self, *, compare: bool) -> bool:
        """Bring the model up to date, and return whether it is the same as the directory."""
        try:
            self._disk.advance(time.time_ns())
            self.mappings.collect()
            self._closes.collect()
            if path := first_difference(self._files) if compare else None:
                self._files.note_difference(path)
            return not path
        except OSError as error:
            self._disk.note_unmodelled(f"left files that cannot be compared ({error.strerror})")
            return False
        finally:
            self._closes.close()
            self._files.release_all_but(())

    def _dispatch(self, call: Call) -> Steps | None:
        names, writes, syncs, limits = self._names, self._writes, self._syncs, self._limits
        match call.name, call.arguments:
            case "write", [file, _, size, *_]:
                return writes.write(call, file, size)
            case "pwrite64", [file, _, size, offset, *_]:
                return writes.write(call, file, size, offset)
            case "writev", [file, *_]:
                return writes.write_buffers(call, file)
            case "pwritev", [file, _, _, offset, *_]:
                return writes.write_buffers(call, file, offset)
            case "pwritev2", [file, _, _, offset, _, options]:
                return writes.write_buffers(call, file, offset, options)
            case "sendfile", [target, source, source_pointer, size, *_]:
                return writes.copy(call, size, source, source_pointer, target)
            case "copy_file_range" | "splice", [source, source_pointer, target, pointer, size, _]:
                return writes.copy(call, size, source, source_pointer, target, pointer)
            case "truncate", [name, size, *_]:
                return writes.truncate_name(call, name, size)
            case "ftruncate", [file, size, *_]:
                return writes.truncate_descriptor(call, file, size)
            case "fallocate", [file, mode, offset, length, *_]:
                return writes.allocate(call, file, mode, offset, length)

            case "fsync" | "fdatasync", [file, *_]:
                return syncs.sync_file(call, file, data_only=call.name == "fdatasync")
            case "sync", _:
                return syncs.sync_all(call)
            case "syncfs", [file, *_]:
                return syncs.sync_file_system(call, file)
            case "msync", [address, length, flags, *_]:
                return syncs.sync_memory(call, address, length, flags)
            case "sync_file_range", [file, offset, length, flags, *_]:
                return syncs.write_out(call, file, offset, length, flags)

            case "openat", [base, name, flags, *_]:
                return names.open(call, name, flags, base)
            case "open", [name, flags, *_]:
                return names.open(call, name, flags)
            case "creat", [name, *_]:
                return names.open(call, name, os.O_CREAT | os.O_TRUNC)
            case "openat2", [base, name, options, *_]:
                return names.open_with_options(call, base, name, options)
            case "mkdir" | "mknod", [name, *_]:
                return names.make(call, name)
            case "mkdirat" | "mknodat", [base, name, *_]:
                return names.make(call, name, base)
            case "symlink", [target, name, *_]:
                return names.make(call, name, target=target)
            case "symlinkat", [target, base, name, *_]:
                return names.make(call, name, base, target)
            case "bind", [_, address, length, *_]:
                return names.bind(call, address, length)
            case "link", [name, new_name, *_]:
                return names.link(call, name, new_name)
            case "linkat", [base, name, new_base, new_name, flags, _]:
                return names.link(call, name, new_name, base, new_base, flags)
            case "unlink" | "rmdir", [name, *_]:
                return names.remove(call, name)
            case "unlinkat", [base, name, *_]:
                return names.remove(call, name, base)
            case "rename", [name, new_name, *_]:
                return names.rename(call, name, new_name)
            case "renameat", [base, name, new_base, new_name, *_]:
                return names.rename(call, name, new_name, base, new_base)
            case "renameat2", [base, name, new_base, new_name, flags, _]:
                return names.rename(call, name, new_name, base, new_base, flags)

            case "chmod", [name, *_]:
                return names.set_attributes(call, "mode", name)
            case "fchmod", [file, *_]:
                return names.set_attributes(call, "mode", base=file)
            case "fchmodat", [base, name, *_]:
                return names.set_attributes(call, "mode", name, base)
            case "fchmodat2", [base, name, _, flags, *_]:
                return names.set_attributes(call, "mode", name, base, flags)
            case "chown", [name, *_]:
                return names.set_attributes(call, "mode uid gid", name)
            case "lchown", [name, *_]:
                return names.set_attributes(call, "mode uid gid", name, flags=AT_SYMLINK_NOFOLLOW)
            case "fchown", [file, *_]:
                return names.set_attributes(call, "mode uid gid", base=file)
            case "fchownat", [base, name, _, _, flags, _]:
                return names.set_attributes(call, "mode uid gid", name, base, flags)
            case "utime" | "utimes", [name, *_]:
                return names.set_attributes(call, "atime mtime", name)
            case "futimesat", [base, name, *_]:
                return names.set_attributes(call, "atime mtime", name, base)
            case "utimensat", [base, name, _, flags, *_]:
                return names.set_attributes(call, "atime mtime", name, base, flags)

            case "mmap", [_, _, protection, _, file, _]:
                return self.mappings.map(call, protection, file)
            case "mprotect" | "pkey_mprotect", [address, length, *_]:
                self.mappings.make_writable(call, address, length)
            case "munmap", [address, length, *_]:
                self.mappings.unmap(call, address, length)
            case "madvise", [address, length, *_]:
                self.mappings.punch_hole(call, address, length)
            case "fstatfs", [file, buffer, *_] if self._boot_id.is_behind(call, file):
                return self._boot_id.describe_file_system(call, buffer)
            case "fstatfs", [file, buffer, *_]:
                return file_system.describe(self._files, self._gate, call, call.file(file), buffer)
            case "statfs", [name, buffer, *_]:
                return file_system.describe_by_name(self._files, self._gate, call, name, buffer)

            case "ioctl", [file, request, *_]:
                limits.control(call, file, request)
            case "setxattr" | "lsetxattr", [name, key, *_]:
                limits.set_extended_attribute(call, key, name, follow=call.name == "setxattr")
            case "fsetxattr", [file, key, *_]:
                limits.set_extended_attribute(call, key, base=file)
            case "fcntl", [file, *_]:
                limits.lease(call, file)
            case "clone", [flags, *_]:
                limits.clone(call, flags)
            case "clone3", [options, *_]:
                limits.clone(call, call.number_at(options))
            case "io_uring_setup", _:
                limits.refuse(call, "io_uring")
            case "io_setup", _:
                limits.refuse(call, "Linux AIO")
            case "ptrace", _:
                limits.refuse(call, "ptrace")
            case _:
                return limits.doubt(call)
        return None
