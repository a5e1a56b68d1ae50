"""Checks what docs/platforms.md promises for Windows, under Wine or in an imitation."""
