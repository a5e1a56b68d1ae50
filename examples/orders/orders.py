"""A FastAPI application that can lose an order which it has acknowledged.

    jepsen-lite app examples/orders

The dependency `transaction` commits after its `yield`, which FastAPI runs only once it has sent
the response. To repair that, give `Depends` the argument `scope="function"`.
"""

import os
from collections.abc import Iterator
from typing import Annotated

import sqlalchemy as sql
from fastapi import Depends, FastAPI, HTTPException
from pydantic import BaseModel

url = sql.make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg")
engine = sql.create_engine(url, pool_pre_ping=True)
orders = sql.Table(
    "orders",
    sql.MetaData(),
    sql.Column("id", sql.Integer, primary_key=True),
    sql.Column("item", sql.String),
)


def transaction() -> Iterator[sql.Connection]:
    """Yield a connection, and commit what the request has done with it."""
    with engine.begin() as connection:
        yield connection


Database = Annotated[sql.Connection, Depends(transaction)]

app = FastAPI()


class NewOrder(BaseModel):
    """What a customer asks for."""

    item: str


class Order(NewOrder):
    """An order that the shop has accepted."""

    id: int


@app.post("/orders", status_code=201)
def create_order(order: NewOrder, database: Database) -> Order:
    """Accept an order."""
    inserting = orders.insert().values(item=order.item).returning(orders.c.id)
    return Order(id=database.execute(inserting).scalar_one(), item=order.item)


@app.get("/orders/{order_id}")
def read_order(order_id: int, database: Database) -> Order:
    """Return an order."""
    row = database.execute(orders.select().where(orders.c.id == order_id)).one_or_none()
    if row is None:
        raise HTTPException(404)
    return Order(id=row.id, item=row.item)


if __name__ == "__main__":
    orders.create(engine, checkfirst=True)
