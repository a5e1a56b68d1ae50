"""The operations of `RaftMachine` that call the methods of the replicated class.

After editing this file, run `python -m tests.project.generate_sync` to update `SyncRaftMachine`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from huffleraft.machine.commands import SessionStamp
from huffleraft.raftstore.node import NodeOperations
from huffleraft.service.methods import MethodOperations
from huffleraft.service.parts import OpenedNode

Machine = TypeVar("Machine")
Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")


class MachineOperations(NodeOperations, Generic[Machine]):
    """One node of a cluster that replicates an instance of your class.

    You can call a method on any node. The node forwards the call to the leader if necessary.
    """

    def __init__(self, opened: OpenedNode) -> None:
        super().__init__(opened)
        self._methods = MethodOperations(opened, forward=True, retry=True)

    @overload
    async def call(
        self,
        method: Callable[Concatenate[Machine, Arguments], Result],
        *args: Arguments.args,
        **kwargs: Arguments.kwargs,
    ) -> Result: ...

    @overload
    async def call(self, method: str, *args: Any, **kwargs: Any) -> Any: ...

    async def call(self, method: Callable[..., Any] | str, *args: Any, **kwargs: Any) -> Any:
        """Call a method of the replicated object, and return its result.

        *method* is the method itself, such as `Counter.add`, or its name. Raises MethodRaised if
        the method raises an exception, BadRequest if there is no such method, and OutcomeUnknown if
        a command may or may not have been applied.
        """
        return await self._call(None, method, args, kwargs)

    @overload
    async def call_once(
        self,
        session: SessionStamp | None,
        method: Callable[Concatenate[Machine, Arguments], Result],
        *args: Arguments.args,
        **kwargs: Arguments.kwargs,
    ) -> Result: ...

    @overload
    async def call_once(
        self, session: SessionStamp | None, method: str, *args: Any, **kwargs: Any
    ) -> Any: ...

    async def call_once(
        self,
        session: SessionStamp | None,
        method: Callable[..., Any] | str,
        *args: Any,
        **kwargs: Any,
    ) -> Any:
        """Like `call`, but with protection against applying a command twice.

        *session* holds a session id and a sequence number. If a command is repeated with the same
        *session*, it is not applied again, and the call returns the result of the first attempt.
        """
        return await self._call(session, method, args, kwargs)

    async def _call(
        self,
        session: SessionStamp | None,
        method: Callable[..., Any] | str,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
    ) -> Any:
        replicated = self._methods.method(method if isinstance(method, str) else method.__name__)
        arguments = replicated.pack(replicated.in_order(args, kwargs))
        outcome = await self._methods.call(replicated, arguments, session=session)
        return replicated.result(outcome.result.value)
