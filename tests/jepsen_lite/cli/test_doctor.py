"""`jepsen-lite doctor` reports what works, and the remedy for what does not."""

import asyncio
import re
import sys

import pytest

from jepsen_lite import Target, TargetError
from jepsen_lite.cli import main
from jepsen_lite.machine import probe
from jepsen_lite.machine.networks import NodeNetwork
from jepsen_lite.run import doctor
from jepsen_lite.shipped import SHIPPED

linux = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")


class Installed(Target):
    def version(self):
        return "1.2.3"


class Missing(Target):
    def version(self):
        raise TargetError("toy is not installed. Run `apt install toy`.")


@linux
@pytest.mark.long
def test_doctor_tries_faults_and_targets(monkeypatch, capsys):
    shipped = {"missing": f"{__name__}:Missing", "installed": f"{__name__}:Installed"}
    monkeypatch.setattr("jepsen_lite.shipped.SHIPPED", shipped)
    monkeypatch.setattr("jepsen_lite.run.launch.SHIPPED", shipped)
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "/nonexistent")
    monkeypatch.setattr("gc.set_threshold", lambda _: None)
    with pytest.raises(SystemExit) as exited:
        main(["doctor"])
    rows = re.sub(" +", " ", capsys.readouterr().out)
    assert exited.value.code == 0
    assert "signals yes kills and pauses work\n proxy yes partitions and delays work\n" in rows
    assert re.search("namespaces (yes partitions|no cannot|no nsenter)", rows)
    assert re.search("disks no (cannot open /nonexistent|cannot create|nsenter)", rows)
    assert "crash tests yes the recorder will be ptrace" in rows
    assert rows.count("modprobe fuse") == 1
    assert "missing no toy is not installed. Run `apt install toy`.\n installed yes 1.2.3" in rows


@pytest.mark.long
@pytest.mark.parametrize("name", SHIPPED)
def test_no_shipped_target_fails_with_a_traceback(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "Traceback" not in doctor.try_target(name)[1]


@linux
@pytest.mark.long
def test_doctor_notices_a_proxy_that_cannot_identify_nodes(monkeypatch):
    started = NodeNetwork.started
    monkeypatch.setattr(NodeNetwork, "started", lambda self, node, _: started(self, node, []))
    assert "counted as a client's" in asyncio.run(doctor.try_network("proxy"))


@pytest.mark.parametrize("options, hides", [("rw", False), ("rw,hidepid=invisible", True)])
def test_the_probe_notices_hidepid(tmp_path, options, hides):
    (tmp_path / "mounts").write_text(f"proc /proc proc {options} 0 0\n")
    assert probe.hides_processes(tmp_path / "mounts") == hides
