"""The routes for membership changes (chapter 4) and leadership transfer (§3.10).

A membership change takes several steps, and each POST advances it by one step. The response is 202,
with `retry_after_ms`, until the change is complete. New nodes join as learners. Once every future
voter has caught up, the cluster switches to the new set of voters through one joint configuration.

A membership request is always safe to retry. A leadership transfer is safe to retry only if it
names the target node. Otherwise the retry could move the leadership a second time.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec.structs import replace

from huffleraft.node import wire
from huffleraft.node.http.access_file import Role
from huffleraft.node.http.messages import Response
from huffleraft.node.http.openapi.components import LEADER, OUTCOME_UNKNOWN, TIMEOUT, in_path
from huffleraft.node.http.options import flag_option
from huffleraft.node.http.route import Body, Call, Keys, Reply, Route
from huffleraft.node.service.results import ApiOutcome

_NEXT_STEP_MS: Final = 200
"""How long a client should wait before the next step. It is longer than a node's own pause."""

_EXPECTED: Final = (
    '{"address": "HOST:PORT"} with an optional "id" and "learner", or any of {"add": [..], '
    '"promote": [..], "remove": [..], "force": true}, or {"upgrade": true}'
)


@Route(
    "GET",
    wire.MEMBERS,
    Role.ADMIN,
    Keys.NONE,
    summary="List the members of the cluster, as this node knows them",
    responses={200: Reply("The members.", wire.Members)},
)
async def members(call: Call) -> Response:
    return call.respond(call.api.members())


@Route(
    "POST",
    wire.MEMBERS,
    Role.ADMIN,
    Keys.NONE,
    summary="Add a node, change several members at once, or upgrade the cluster. Each request "
    "advances the change by one step. Safe to retry",
    parameters=(LEADER, TIMEOUT),
    body=Body((wire.Join, wire.MemberChange)),
    responses={
        200: Reply("The change is complete.", (wire.Joined, wire.MembersChanged)),
        202: Reply(
            "More steps are needed: repeat the request.", (wire.Joined, wire.MembersChanged)
        ),
        404: "The cluster has never had a member with one of the given ids.",
        409: "`member-refused`: a node cannot be added or removed. `quorum-at-risk`: the "
        "reachable voters would not be a quorum.",
        504: OUTCOME_UNKNOWN,
    },
)
async def join(call: Call) -> Response:
    if "address" not in call.decode(dict[str, msgspec.Raw], _EXPECTED):
        outcome = await _take_step(call, call.decode(wire.MemberChange, _EXPECTED))
        document: wire.MembersChanged | wire.Joined = outcome.result
    else:
        outcome = await _take_step(call, wire.MemberChange((call.decode(wire.Join, _EXPECTED),)))
        (member,), pause = outcome.result.members, outcome.result.retry_after_ms
        document = wire.Joined(member.id, member.address, member.standing, outcome.index, pause)
    if document.retry_after_ms is None:
        return _respond(call, document, outcome)
    return _respond(call, replace(document, retry_after_ms=_NEXT_STEP_MS), outcome, 202)


async def _take_step(call: Call, change: wire.MemberChange) -> ApiOutcome[wire.MembersChanged]:
    operations = call.api.changing(forward=call.options.forward)
    return await operations.change_members(change, timeout=call.options.timeout)


_FORCE: Final = flag_option("force", "Proceed even if the reachable voters would not be a quorum.")


@Route(
    "DELETE",
    wire.MEMBER + "{id}",
    Role.ADMIN,
    Keys.NONE,
    summary="Remove a member. This also succeeds if it was already removed",
    parameters=(
        in_path("id", msgspec.json.schema(wire.MemberId), "The member's id."),
        _FORCE,
        LEADER,
        TIMEOUT,
    ),
    responses={
        200: Reply("The node is no longer a member.", wire.Left),
        404: "The cluster has never had a member with this id.",
        409: "`quorum-at-risk`: the other voters would not be a quorum. `member-refused`: the "
        "node cannot be removed.",
        504: OUTCOME_UNKNOWN,
    },
)
async def remove(call: Call) -> Response:
    node_id = call.argument.decode(errors="replace")
    change = wire.MemberChange(remove=(node_id,), force=call.option(_FORCE))
    outcome = await _take_step(call, change)
    return _respond(call, wire.Left(node_id, outcome.index), outcome)


@Route(
    "POST",
    wire.TRANSFER,
    Role.ADMIN,
    Keys.NONE,
    summary="Transfer the leadership to another voter. Safe to retry only if `to` is given",
    parameters=(LEADER, TIMEOUT),
    body=Body(wire.Transfer, required=False),
    responses={
        200: Reply("The target is the leader now, or already was.", wire.Leads),
        409: "`transfer-refused`: the target is not a voter, or could not take over in time.",
        504: "`transfer-undecided`: the target was asked to take over, and may still do so.",
    },
)
async def transfer(call: Call) -> Response:
    to = call.decode(wire.Transfer, '{"to": "ID"} or empty').to if call.body else None
    outcome = await call.api.changing(forward=call.options.forward).transfer_leadership(
        to, timeout=call.options.timeout
    )
    return _respond(call, wire.Leads(outcome.result, outcome.term), outcome)


def _respond(
    call: Call, document: object, outcome: ApiOutcome[object], status: int = 200
) -> Response:
    """Respond with *document*. The index of *outcome* need not be committed."""
    headers = call.context.position.at(outcome.index, outcome.term)
    return call.respond(document, status=status, headers=headers)
