"""An imitation of macOS on Linux. docs/platforms.md describes what it can show."""
