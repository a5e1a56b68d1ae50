"""The target `app`, which tests a web application that it knows only by its folder.

See docs/jepsen-lite/web-applications.md.

- `target` starts the processes that `folder` has found, each through the launcher in `sandbox`.
  It adds the services that the application `needs`.
- `openapi` finds the `resources` and their `changes`, and `bodies` makes up their requests.
- `survey` tries each resource before the faults, with the `experiments`.
- `session` talks to the application, with the credentials from `login`.
- `workload` then holds the application to what the survey has found.
"""
