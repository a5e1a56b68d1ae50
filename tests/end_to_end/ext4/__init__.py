"""Compare the crash model with real ext4. docs/verification/README.md has the command."""
