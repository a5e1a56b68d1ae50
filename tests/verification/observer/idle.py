"""What the core of an idle member must no longer hold. Hosts and whole nodes share this list."""

from huffleraft.core import Follower, Leader, Replicate, Server, outrun_peers


def work_left_in(server: Server) -> dict[str, int]:
    """Return the name and the size of all unfinished work in *server*.

    The result must be empty once the faults have ended and no request has come for a while.
    """
    sizes = {
        "snapshot transfers": len(server.streams),
        "writes to the disk": len(server.disk.outstanding),
        "entries to commit": server.log.last_index - server.commit_index,
        "entries to hand to the state machine": server.commit_index - server.last_applied,
        "a joint configuration": server.configuration.is_joint,
    }
    match server.role:
        case Leader() as role:
            sizes |= _work_of_a_leader(server, role)
        case Follower(reads=reads):
            sizes["reads"] = len(reads.refs())
        case _:
            sizes["an election"] = 1
    return {name: int(size) for name, size in sizes.items() if size}


def _work_of_a_leader(server: Server, role: Leader) -> dict[str, int]:
    members = server.configuration.members
    heard = [one for peer, one in role.progress if peer in members and one.is_heard]
    return {
        "proposals": len(role.proposals),
        "uncommitted bytes": role.uncommitted_bytes,
        "reads": len(role.reads.refs()),
        "reads of peers": len(role.reads.asks),
        "a leadership transfer": role.transfer is not None,
        "peers that are behind": sum(one.match_index < server.log.last_index for one in heard),
        "peers that are not replicated to": sum(type(one.mode) is not Replicate for one in heard),
        "peers that are reported as outrun": len(outrun_peers(server)),
    }
