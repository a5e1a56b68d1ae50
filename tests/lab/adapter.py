"""An adapter for the lab protocol that needs no toolchain and imports nothing of the project.

It stands for the folders that speak version 1, so do not update it for a later version.
"""

import json
import random
import sys
import traceback

from server import Server

servers, effects = {}, []


def call(effect, **fields):
    stack = "(most recent call last)\n" + "".join(traceback.format_stack()) if trace else None
    effects.append({"effect": effect, **fields, "stack": stack})


for line in sys.stdin:
    event = json.loads(line)
    response, trace = {"id": event["id"], "effects": effects}, event.get("trace")
    effects.clear()
    try:
        if event["event"] == "hello":
            response["protocol"] = 1
        elif event["event"] == "start":
            servers[event["server"]] = Server(call, random.Random(event["seed"]), event)
        else:
            response["accepted"] = servers[event["server"]].handle(event)
    except LookupError as error:
        response |= {"error": repr(error), "stack": traceback.format_exc()}
    sys.stdout.write(json.dumps(response) + "\n")
    sys.stdout.flush()
