"""`huffleraft cluster status` shows every member, and its exit code shows the cluster's health."""

import json
import signal
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

import msgspec
import pytest

from huffleraft import __version__
from huffleraft.cli.cluster import status as cluster_status
from huffleraft.cli.cluster.replies import Reply
from huffleraft.cli.cluster.status import Cluster
from huffleraft.cli.common.output import Output
from huffleraft.node.wire import AccessRules, Configuration, Progress, StateCheck, Status
from tests.support.nodes import FAST, alone, ask, make_layout, three_with_one_leader
from tests.support.processes import Running, run_for_text


def status(*args: str, env: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    return run_for_text("cluster", "status", *args, env=env)


def documents(*args: str) -> tuple[int, dict[str, object], dict[str, dict[str, object]]]:
    """Return the exit code, the whole document, and its members by id or address."""
    run = status(*args, "-o", "json")
    document = json.loads(run.stdout)
    return (
        run.returncode,
        document,
        {one["id"] or one["address"]: one for one in document["members"]},
    )


def addresses(nodes: dict[str, Running]) -> dict[str, str]:
    return {node: running.ready()["advertise"] for node, running in nodes.items()}


def kill(running: Running) -> None:
    running.send(signal.SIGKILL)
    running.end()


@pytest.mark.long
def test_the_table_lists_every_member_from_any_endpoint_even_if_some_are_down(
    tmp_path: Path,
) -> None:
    with three_with_one_leader(tmp_path) as nodes:
        where = addresses(nodes)
        for start in where.values():
            code, document, members = documents("--endpoints", start)
            assert (code, document["serves"], set(members)) == (0, True, {"n1", "n2", "n3"})
        code, document, members = documents("--endpoints", ",".join(where.values()))
        leader = str(document["leader"])
        assert members[leader]["role"] == "leader"
        assert members[leader]["version"] == __version__
        assert all(one["term"] == members[leader]["term"] for one in members.values())
        rows = status("--endpoints", where[leader], "-o", "jsonl").stdout.splitlines()
        assert [json.loads(row)["id"] for row in rows] == ["n1", "n2", "n3"]
        others = [node for node in nodes if node != leader]
        for number in range(5):
            assert ask("PUT", f"http://{where[leader]}/v1/kv/{number}", b"1")[0] == 200

        kill(nodes[others[0]])
        code, document, members = documents("--endpoints", where[leader])
        assert (code, document["leader"]) == (0, leader)
        assert members[others[0]]["role"] is None
        assert str(members[others[0]]["why"]).startswith("cannot be reached")
        assert members[others[0]]["address"] == where[others[0]]
        commit, lag = members[leader]["commit"], members[leader]["lag"]
        assert isinstance(commit, int)
        assert commit >= 7
        assert lag == 0

        table = status("--endpoints", where[others[0]] + "," + where[others[1]])
        assert table.returncode == 0
        rows = table.stdout.splitlines()
        assert rows[0].split()[:4] == ["ID", "ADDRESS", "ROLE", "TERM"]
        assert [row.split()[0] for row in rows[1:]] == ["n1", "n2", "n3"]
        assert [row.split()[8] for row in rows if "leader" in row] == ["voter"]
        assert "cannot be reached" in rows[1 + int(others[0][1]) - 1]
        assert "\x1b" not in table.stdout

        kill(nodes[leader])
        run = status("--endpoints", where[others[1]])
        assert run.returncode == 30
        assert run.stderr.startswith("huffleraft: ")
        assert run.stdout.count("cannot be reached") == 2


def plain_configuration(**fields) -> Configuration:
    return Configuration(old_voters=[], learners=[], **fields)


def reply(member: str, role: str, term: int, **fields: object) -> Reply:
    """Build the status reply of *member* in a cluster of three."""
    members = ["n1", "n2", "n3"]
    base = Status(
        id=member,
        cluster_id="c",
        version="0",
        role=role,
        term=term,
        leader="n1",
        commit_index=9,
        last_applied=9 if role == "leader" else 4,
        ready=True,
        boot=1,
        address=f"{member}:1",
        lease_held=False,
        first_index=1,
        last_index=9,
        snapshot=None,
        installs=0,
        cluster_identity=None,
        storage_identity=None,
        refused_peers={},
        unheard=[],
        progress={},
        level=1,
        newest_level=1,
        state_check=StateCheck([], [], None, []),
        disk=None,
        disk_full=None,
        disk_stalled=None,
        disk_slow=None,
        commands_run_on=None,
        access=None,
        configuration=plain_configuration(
            voters=members, addresses={one: f"{one}:1" for one in members}
        ),
    )
    return Reply(f"{member}:1", member, msgspec.structs.replace(base, **fields))


def reply_with(configuration: Configuration, member: str, role: str) -> Reply:
    """Build the status reply of *member* with another *configuration*."""
    return reply(member, role, 3, configuration=configuration)


def silent(member: str) -> Reply:
    return Reply(f"{member}:1", member, why="cannot be reached")


def test_a_leader_without_a_quorum_does_not_serve() -> None:
    """It may not have noticed yet that it lost the others."""
    alone_ = Cluster([reply("n1", "leader", 3), silent("n2"), silent("n3")])
    assert not alone_.serves
    assert "1 of 3 voters respond, which is not a quorum" in alone_.verdict
    assert Cluster([reply("n1", "leader", 3), reply("n2", "follower", 3), silent("n3")]).serves


def test_a_member_whose_state_differs_makes_the_status_fail(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    noticed = reply("n2", "follower", 3, state_check=StateCheck(["n3", "removed"], [], None, []))
    replies = [reply("n1", "leader", 3), noticed, reply("n3", "follower", 3)]

    async def query_cluster(*_: object) -> list[Reply]:
        return replies

    monkeypatch.setattr(cluster_status, "query_cluster", query_cluster)

    assert cluster_status.show_status([], 1, Output.TABLE) == 31
    printed = capsys.readouterr()
    assert ["state differs" in row for row in printed.out.splitlines()[1:]] == [False, False, True]
    assert "the state of n3 differs" in printed.err


@pytest.mark.parametrize("full, serves", [("n1", False), ("n2", True), ("n2 n3", False)])
@pytest.mark.parametrize("field", ["disk_full", "disk_stalled", "disk_slow"])
def test_disks_are_named_and_fail_the_status_if_they_stop_writes(
    field: str, full: str, serves: bool
) -> None:
    roles = {"n1": "leader", "n2": "follower", "n3": "follower"}
    notes = {one: "no space" if one in full else None for one in roles}
    cluster = Cluster([reply(one, role, 3, **{field: notes[one]}) for one, role in roles.items()])
    assert cluster.serves == (serves or field == "disk_slow")
    assert f"the disk of {full[:2]}" in cluster.verdict
    assert [row["why"] for row in cluster.document()["members"]] == list(notes.values())


def test_a_member_that_cannot_catch_up_is_shown_with_the_reason_that_the_leader_gives() -> None:
    progress = {"n2": Progress(3, True, False, ""), "n3": Progress(0, True, True, "it is outrun")}
    followers = [reply(one, "follower", 3) for one in progress]
    cluster = Cluster([reply("n1", "leader", 3, progress=progress), *followers])
    assert [row["why"] for row in cluster.document()["members"]] == [None, None, "it is outrun"]


JOINT = Configuration(
    voters=["n1", "n4", "n5"],
    addresses={one: f"{one}:1" for one in ("n1", "n2", "n3", "n4", "n5", "n6")},
    old_voters=["n1", "n2", "n3"],
    learners=["n6"],
)


@pytest.mark.parametrize(
    "others, serves, message",
    [
        ({"n2", "n4"}, True, "2 of 3 old voters and 2 of 3 new voters respond"),
        (
            {"n2", "n3"},
            False,
            "3 of 3 old voters and 1 of 3 new voters respond, which is not a quorum",
        ),
        (
            {"n4", "n5"},
            False,
            "1 of 3 old voters and 3 of 3 new voters respond, which is not a quorum",
        ),
        (
            {"n2", "n6"},
            False,
            "2 of 3 old voters and 1 of 3 new voters respond, which is not a quorum",
        ),
    ],
)
def test_during_a_change_a_quorum_is_a_majority_of_both_the_old_and_the_new_voters(
    others: set[str], serves: bool, message: str
) -> None:
    replies = [reply_with(JOINT, "n1", "leader")]
    replies += [reply_with(JOINT, one, "follower") for one in sorted(others)]
    replies += [silent(one) for one in sorted({"n2", "n3", "n4", "n5", "n6"} - others)]
    cluster = Cluster(replies)
    assert cluster.serves is serves
    assert message in cluster.verdict


def test_each_row_shows_the_members_role_even_if_it_is_silent() -> None:
    old = plain_configuration(voters=["n1", "n2"], addresses={"n1": "n1:1", "n2": "n2:1"})
    replies = [reply_with(old, "n6", "follower"), silent("n2"), silent("n4")]
    other = reply_with(old, "n9", "follower")
    rows = Cluster([*replies, other, reply_with(JOINT, "n1", "leader")]).rows()
    assert {row["id"]: row["standing"] for row in rows} == {
        "n1": "voter",
        "n2": "leaving",
        "n4": "voter",
        "n6": "learner",
        "n9": None,
    }


def test_a_quorum_without_a_leader_does_not_serve() -> None:
    cluster = Cluster([reply("n2", "candidate", 4), reply("n3", "follower", 4), silent("n1")])
    assert not cluster.serves
    assert "no responding member is the leader" in cluster.verdict


def test_of_two_nodes_that_claim_to_lead_the_one_with_the_higher_term_is_the_leader() -> None:
    cluster = Cluster([reply("n1", "leader", 3), reply("n2", "leader", 4), silent("n3")])
    assert cluster.document()["leader"] == "n2"


def test_the_lag_is_measured_from_the_highest_commit_index_of_any_member() -> None:
    rows = Cluster([reply("n1", "leader", 3), reply("n2", "follower", 3)]).rows()
    assert [row["lag"] for row in rows] == [0, 5]


@pytest.mark.long
def test_the_status_fails_if_no_member_is_reachable(tmp_path: Path) -> None:
    (address,) = make_layout(1, tmp_path).addresses.values()

    run = status("--endpoints", address)

    assert run.returncode == 30
    assert "no member responds" in run.stderr
    assert address in run.stdout
    code, document, members = documents("--endpoints", address)
    assert (code, document["leader"], members[address]["id"]) == (30, None, None)


@pytest.mark.long
def test_a_silent_member_is_reported_after_the_timeout(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        run = status("--endpoints", address, "--timeout", "1")

    assert run.returncode == 30
    assert "no response within 1 s" in run.stdout


@pytest.mark.long
def test_endpoints_can_come_from_the_environment(tmp_path: Path) -> None:
    with alone(tmp_path) as (_, address):
        run = status(env={"HUFFLERAFT_ENDPOINTS": address})

    assert run.returncode == 0, run.stderr
    assert address in run.stdout or "n1" in run.stdout


@pytest.mark.parametrize("identity, code", [("a", 0), (None, 0), ("b", 32)])
def test_a_second_bootstrap_with_the_same_cluster_id_fails_the_status(identity, code):
    same = [reply(*one, 3, cluster_identity="a") for one in (("n1", "leader"), ("n2", "follower"))]
    cluster = Cluster([reply("n3", "follower", 3, cluster_identity=identity), *same])
    cluster.require_one_cluster()
    assert cluster.exit_code == code
    assert ("more than one cluster" in cluster.verdict) == bool(code)
    assert [bool(row["why"]) for row in cluster.rows()] == [False, False, bool(code)]


def test_a_refused_peer_fails_the_status_of_a_cluster_that_serves():
    refusing = reply("n2", "follower", 3, refused_peers={"n3": "it is a copy"})
    cluster = Cluster([reply("n1", "leader", 3), refusing])
    assert (cluster.serves, cluster.exit_code) == (True, 32)
    assert cluster.document()["members"][1]["why"] == "peer n3: it is a copy"
    assert "a peer is refused: n3" in cluster.verdict


def test_a_node_of_another_cluster_has_its_own_row_and_hides_no_member() -> None:
    stray = reply("n3", "leader", 9, cluster_id="other")
    cluster = Cluster([stray, reply("n1", "leader", 3), reply("n2", "follower", 3)])
    cluster.require_one_cluster()
    assert (cluster.serves, cluster.document()["leader"]) == (True, "n1")
    rows = cluster.rows()
    assert [(row["id"], row["role"], row["standing"]) for row in rows] == [
        ("n1", "leader", "voter"),
        ("n2", "follower", "voter"),
        ("n3", "leader", "voter"),
    ]
    assert [row["why"] is None for row in rows] == [True, True, False]
    assert "belongs to cluster other, not to c" in str(rows[2]["why"])
    assert cluster.exit_code == 32


@pytest.mark.parametrize("ids", ["n1 n2 n3", "n1 n1 n1"])
def test_nodes_that_were_each_restored_all_have_a_row_and_fail_the_status(ids: str) -> None:
    replies = []
    for node, cluster_id in zip(ids.split(), "abc", strict=True):
        single = plain_configuration(voters=[node], addresses={node: f"{cluster_id}:1"})
        replies.append(reply(node, "leader", 3, cluster_id=cluster_id, configuration=single))
    cluster = Cluster(replies)
    assert (cluster.exit_code, len(cluster.rows())) == (32, 3)
    assert "keep every data directory" in cluster.verdict


@pytest.mark.parametrize("output", Output)
def test_the_status_says_what_an_old_cluster_waits_for(output, monkeypatch, capsys) -> None:
    async def query_cluster(*_: object) -> list[Reply]:
        leader = reply("n1", "leader", 3, upgrade_awaits="n3 is down")
        return [leader, reply("n2", "follower", 3, upgrade_awaits="ask the leader")]

    monkeypatch.setattr(cluster_status, "query_cluster", query_cluster)
    assert cluster_status.show_status([], 1, output) == cluster_status.NOT_SERVING
    assert "writes are refused, because n3 is down" in "".join(capsys.readouterr())


@pytest.mark.long
def test_any_endpoint_finds_all_members_although_one_belongs_to_another_cluster(
    tmp_path: Path,
) -> None:
    layout = make_layout(3, tmp_path)
    with ExitStack() as started:
        for node, address in layout.addresses.items():
            command = ("serve", "--id", node, "--listen", address, "--data-dir", tmp_path / node)
            apart = ("--cluster", "other") if node == "n3" else ()
            options = ("--bootstrap", layout.bootstrap, *FAST, *apart)
            started.enter_context(Running(*command, *options)).ready()
        for start in layout.addresses.values():
            members = documents("--endpoints", start)[2]
            assert set(members) == {"n1", "n2", "n3"}
            assert [name for name, row in members.items() if row["lag"] is None] == ["n3"]


@pytest.mark.long
def test_members_of_two_clusters_fail_the_status(tmp_path: Path) -> None:
    with (
        alone(tmp_path / "a") as (_, first),
        alone(tmp_path / "b", "--cluster", "other") as (_, second),
    ):
        run = status("--endpoints", f"{first},{second}")

    assert run.returncode == 32
    assert "more than one cluster" in run.stderr
    assert "Traceback" not in run.stderr
    assert run.stdout.count("leader") == 2


@pytest.mark.long
@pytest.mark.parametrize("endpoints", ["7201", "a:b", "", "127.0.0.1:7201,"])
def test_an_invalid_endpoint_is_a_usage_error(endpoints: str) -> None:
    run = status("--endpoints", endpoints)

    assert run.returncode == 2
    assert "is not an address" in run.stderr


def test_access_rules_that_differ_or_cannot_be_reloaded_are_warnings() -> None:
    def warnings(*rules: object) -> list[str]:
        roles = {"n1": "leader", "n2": "follower", "n3": "follower"}
        pairs = zip(roles.items(), rules, strict=True)
        cluster = Cluster([reply(*role, 2, level=9, access=one) for role, one in pairs])
        assert cluster.exit_code == 0
        return cluster.warnings

    new, old = AccessRules("aa", None), AccessRules("bb", None)
    assert warnings(new, new, new) == warnings(None, None, None) == []
    assert "(n1, n3: aa; n2: bb)" in warnings(new, old, new)[0]
    assert "n3: no access file" in warnings(new, new, None)[0]
    stuck = AccessRules("aa", "no permission")
    assert warnings(new, stuck, new) == ["n2 keeps its previous access rules: no permission"]
