"""A replicated counter in a FastAPI service. The process exits if its node halts.

After `pip install fastapi uvicorn`, run this in three terminals, with n1 to n3 and three ports:

    NODE=n1 CREATE=1 uvicorn --app-dir examples fastapi_counter:app --port 8001
    curl -X POST '127.0.0.1:8001/add?amount=5'

Set CREATE only for a node's first start. A process is one node, so do not pass --workers.
"""

import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, Query, Request
from fastapi.responses import JSONResponse

from huffleraft import RaftMachine, command, query
from huffleraft.errors import HuffleraftError

MEMBERS = os.environ.get("MEMBERS", "n1=127.0.0.1:7201,n2=127.0.0.1:7202,n3=127.0.0.1:7203")


class Counter:
    """The replicated state."""

    total: int = 0

    @command
    def add(self, amount: int) -> int:
        """Add *amount*, and return the new total."""
        self.total += amount
        return self.total

    @query
    def read(self) -> int:
        """Return the total."""
        return self.total


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    """Run the node for as long as the service runs."""
    logging.basicConfig(level=logging.INFO)  # the node logs the peers that it refuses
    node_id = os.environ["NODE"]
    members = dict(member.split("=") for member in MEMBERS.split(","))
    is_serving = False
    try:
        async with RaftMachine.open(
            Counter,
            os.environ.get("DATA", f"data/{node_id}"),
            node_id=node_id,
            listen=members[node_id],
            bootstrap=members,
            create=os.environ.get("CREATE") == "1",
        ) as app.state.node:
            is_serving = True
            yield
    except Exception as error:
        if not is_serving:
            raise  # uvicorn exits after a failed start
        # Uvicorn would catch any exception, even SystemExit, and go on serving without a node.
        logging.getLogger(__name__).exception("the node has halted")
        os._exit(error.exit_code if isinstance(error, HuffleraftError) else 1)


async def get_node(request: Request) -> RaftMachine[Counter]:
    """Return this process's node."""
    node: RaftMachine[Counter] = request.app.state.node
    return node


Node = Annotated[RaftMachine[Counter], Depends(get_node)]
app = FastAPI(lifespan=lifespan)


@app.post("/add")
async def add(node: Node, amount: Annotated[int, Query(ge=1, le=1000)] = 1) -> int:
    """Add to the counter. The node forwards the call to the leader if necessary."""
    return await node.call(Counter.add, amount)


@app.get("/total")
async def total(node: Node) -> int:
    """Return the total, which includes every addition that has been acknowledged."""
    return await node.call(Counter.read)


@app.exception_handler(HuffleraftError)
async def report_failure(_: Request, error: HuffleraftError) -> JSONResponse:
    """Respond with 503 if the call had no effect, and with 504 if its outcome is unknown."""
    return JSONResponse({"detail": str(error)}, 503 if error.definite else 504)
