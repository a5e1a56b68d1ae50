"""Install the releases that the cases name into build/, and find out what this machine lacks."""
# ruff: noqa: T201  # it reports progress

import shutil
import subprocess
import sys
from importlib.util import find_spec

from jepsen_lite import TargetError
from jepsen_lite.run.doctor import try_target
from jepsen_lite.run.launch import load_target
from tests.end_to_end.targets.cases import LIBRARIES


def install(cases):
    """Install the libraries that *cases* need. Return a message for each missing system."""
    problems = []
    needed = (case.server or case.target for case in cases if case.release is None)
    for target in dict.fromkeys(needed):
        is_installed, message = try_target(target)
        if not is_installed:
            problems.append(f"{target}: {message}")
    for folder, requirement in LIBRARIES.items():
        is_used = any(folder == case.library or str(folder) in case.arguments for case in cases)
        if problems or not is_used:
            continue
        print(f"installing {requirement} into {folder}", flush=True)
        pip = ["uv", "pip", "install", "--python", sys.executable]
        pip = pip if find_spec("uv") else ["pip", "install"]
        command = [sys.executable, "-m", *pip, "--upgrade", "--target", folder]
        command += requirement.split()
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode and any(folder.glob("*.dist-info")):
            print("that failed, so the release that is already there is tested", flush=True)
        elif done.returncode:
            problems.append(f"cannot install {requirement}:\n{done.stderr.strip()}")
    return problems


def obstacle(case):
    """Install the release that *case* names. Return why the case cannot run here, or None."""
    if case.cuts_power and (reason := why_no_power_loss()):
        return f"power loss is unavailable: {reason}"
    if case.release is None or _why_unusable(case) is None:
        return None
    return install_release(case.release) or _why_unusable(case)


def install_release(release):
    """Install a package of conda-forge into its folder. Return why that failed, or None."""
    folder, requirement = release.folder, "=".join(release)
    if shutil.which("micromamba") is None:
        return f"micromamba is not on the PATH; it is needed to install {requirement} into {folder}"
    print(f"installing {requirement} from conda-forge into {folder}", flush=True)
    shutil.rmtree(folder, ignore_errors=True)  # An earlier installation may have been interrupted.
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", folder.absolute()]
    command += ["--override-channels", "--channel", "conda-forge", requirement]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        return f"micromamba cannot install {requirement}:\n{(done.stderr or done.stdout).strip()}"
    return None


def why_no_power_loss():
    """Return why this machine cannot simulate a power loss, or None."""
    from jepsen_lite.machine.disks.client import why_unavailable  # noqa: PLC0415

    return why_unavailable()


def _why_unusable(case):
    folder, wanted = case.release.folder, case.release.version
    try:
        found = load_target(case.target, {"folder": folder})[1].version()
    except (TargetError, OSError) as error:
        return str(error)
    return None if found == wanted else f"{folder} has version {found} instead of {wanted}"
