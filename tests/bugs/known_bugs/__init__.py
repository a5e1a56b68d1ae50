"""The planted bugs: `catalogue` lists them, and `checks` defines the ways to catch one."""
