"""A Celery app with the usual settings for tasks that must not be lost."""

import os
import socket
import time
from pathlib import Path

from celery import Celery

app = Celery("tasks")
app.conf.task_acks_late = True
app.conf.task_reject_on_worker_lost = True
app.conf.broker_transport_options = {
    "visibility_timeout": 3,
    "unacked_restore_interval": 2,
    "unacked_restore_throttle": 1,
    "unacked_mutex_expire": 3,
    "socket_keepalive": True,
    "socket_keepalive_options": {
        getattr(socket, "TCP_KEEPIDLE", None) or socket.TCP_KEEPALIVE: 5,  # the latter on macOS
        socket.TCP_KEEPINTVL: 2,
        socket.TCP_KEEPCNT: 3,
    },
}


@app.task
def work(job):
    time.sleep(0.05)  # Call your own code here.
    with Path("finished").open("a") as file:
        print(f"<{job}>", file=file, flush=True)
        os.fsync(file.fileno())
