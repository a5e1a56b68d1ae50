"""A real ext4 file system in a temporary image, whose power can be cut. It needs root."""

import os
import struct
import subprocess
import tempfile
from contextlib import contextmanager
from fcntl import ioctl
from pathlib import Path

BLOCK_DEVICES = Path("/sys/dev/block")
SHUTDOWN = 0x8004587D
WITHOUT_FLUSHING = struct.pack("I", 2)


class NotOurImageError(Exception):
    """A descriptor does not belong to the file system in the image."""


def shut_down(descriptor, image: Path):
    """Stop the file system of *descriptor* at once, but only if it is the one in *image*.

    The request would stop any ext4, including the machine's own. The check uses the same
    descriptor as the request, so a mount that changes in between cannot redirect it.
    """
    device = os.fstat(descriptor).st_dev
    number = f"{os.major(device)}:{os.minor(device)}"
    try:
        backing = (BLOCK_DEVICES / number / "loop/backing_file").read_text().removesuffix("\n")
        is_ours = image.samefile(backing)
    except OSError:
        is_ours = False
    if not is_ours:
        raise NotOurImageError(f"device {number} is not the image {image}, so it was left alone")
    ioctl(descriptor, SHUTDOWN, WITHOUT_FLUSHING)


class Image:
    def __init__(self, folder: Path):
        self.file, self.root = folder / "image", folder / "disk"
        self.root.mkdir()
        _run("mkfs.ext4", "-q", "-b4096", "-I256", "-Elazy_itable_init=0", self.file, "32M")

    def mount(self):
        _run("mount", "-t", "ext4", "-o", "loop", self.file, self.root)

    def unmount(self):
        if self.root.is_mount():
            _run("umount", self.root)

    def cut_power(self):
        descriptor = os.open(self.root, os.O_RDONLY | os.O_DIRECTORY)
        try:
            shut_down(descriptor, self.file)
        finally:
            os.close(descriptor)


@contextmanager
def mounted_image():
    with tempfile.TemporaryDirectory(prefix="ext4-") as folder:
        image = Image(Path(folder))
        try:
            image.mount()
            yield image
        finally:
            image.unmount()


def _run(*command):
    subprocess.run(command, check=True, capture_output=True, text=True)
