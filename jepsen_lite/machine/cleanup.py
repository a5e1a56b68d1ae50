"""Clean up after earlier runs that did not exit cleanly."""

from pathlib import Path


def kill_leftovers(runs: Path) -> bool:
    """Kill the processes left over from earlier runs, and return whether there were any.

    This covers the run folders in *runs*, and the temporary folders of the canaries and of
    the kill test. For each affected run, print what was killed and delete the nodes' data and
    certificates.
    """
    from jepsen_lite.machine.cluster.leftovers import clean_all  # noqa: PLC0415
    from jepsen_lite.support import folders  # noqa: PLC0415

    killed = clean_all([*folders.run_folders(runs), *folders.temporary_folders()])
    for folder, processes in killed.items():
        names = ", ".join(f"{process.name} (process {process.pid})" for process in processes)
        print(f"killed leftover processes of the run in {folder}: {names}")
        folders.remove_data(folder)
        folders.remove_certificates(folder)
    return bool(killed)
