"""Compare the crash model with real ext4. See docs/jepsen-lite/crash-model.md."""
