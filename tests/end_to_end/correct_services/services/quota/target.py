"""Eight free accounts use up their quotas one by one, while two paid ones keep writing.

Unlike in the shop, many keys are refused, and each refusal names its key.
"""

from services.shared.clients import Client
from services.shared.targets import OneServer

from jepsen_lite import Request, Workload
from jepsen_lite.checkers import Illegal

ACCOUNTS = [*(f"free-{number}" for number in range(8)), "paid-0", "paid-1"]


def step(text, call):
    if call.f == "write":
        return call.value
    if call.ok and call.result != text:
        raise Illegal(f"the document is {text!r}")
    return text


class Edits(Workload):
    name = "edits"
    model = f"{__name__}:step"
    methods = ("write", "read")
    drafts = 0

    def request(self, rolls):
        account = rolls.choice(ACCOUNTS)
        if rolls.random() < 0.3:
            return Request("read", account)
        self.drafts += 1
        return Request("write", account, f"draft {self.drafts}")

    def probe(self):
        return Request("read", "paid-0")

    def final(self):
        return [Request("read", account) for account in ACCOUNTS]


class Editor(Client):
    def write(self, account, text):
        self.call("write", account, text)

    def read(self, account):
        return self.call("read", account)


class Quota(OneServer):
    programs = ("quota.server",)
    client_class = Editor
    workload = "edits"
    rate = 30

    def extra_workloads(self):
        return {"edits": Edits}
