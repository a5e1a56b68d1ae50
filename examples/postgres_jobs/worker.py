"""A worker that takes a job and stores its result in one transaction: `worker.py NAME`.

It connects to `DATABASE_URL`. If anything fails before the commit, the job is back in the queue.
"""

import os
import sys
import time

import psycopg

TAKE = """
DELETE FROM queue WHERE job = (SELECT job FROM queue ORDER BY job FOR UPDATE SKIP LOCKED LIMIT 1)
RETURNING job
"""


def work(url, name):
    # Without keepalives, a query would wait for hours if the database's host died.
    keepalives = {"keepalives_idle": 5, "keepalives_interval": 2, "keepalives_count": 3}
    with psycopg.connect(url, autocommit=True, connect_timeout=2, **keepalives) as database:
        # A worker that is frozen or cut off must not keep its job locked.
        database.execute("SET idle_in_transaction_session_timeout = '5s'")
        while True:
            with database.transaction():
                if taken := database.execute(TAKE).fetchone():
                    time.sleep(0.02)  # The job's own statements belong here.
                    database.execute("INSERT INTO results VALUES (%s, %s)", [*taken, name])
            if not taken:
                time.sleep(0.2)


if __name__ == "__main__":
    while True:
        try:
            work(os.environ["DATABASE_URL"], sys.argv[1])
        except psycopg.Error as error:
            print(f"connecting again after: {error}", flush=True)
            time.sleep(0.2)
