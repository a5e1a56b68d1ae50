"""The target `app`, which tests a web application that it knows only by its folder.

See docs/jepsen-lite/web-applications.md.

- `target` starts the processes that `folder` has found, each through the launcher in `sandbox`.
- `openapi` finds the `resources` to use, and `bodies` makes up their requests.
- `session` talks to the application, on behalf of the `workload`.
"""
