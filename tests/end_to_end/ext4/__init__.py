"""Compare the crash model with real ext4. See `make ext4` in tests/checks.md."""
