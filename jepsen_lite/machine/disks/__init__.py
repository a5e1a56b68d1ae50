"""Disks that can lose power or misbehave. See docs/jepsen-lite/power-loss.md."""
