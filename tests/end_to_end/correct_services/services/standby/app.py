"""An application server that serves only while it holds the lease."""

import threading

from services.shared.app import App
from services.shared.node import NAME, poll_upstream, serve
from services.shared.wire import RejectedError


class AppWithLease(App):
    state = "starting"

    def renew(self, database):
        self.state = "active" if database.call("acquire", NAME) else "standby"

    def status(self):
        return self.state

    def query(self, *request):
        if self.state != "active":
            raise RejectedError(f"{NAME} is a standby")
        return super().query(*request)


if __name__ == "__main__":
    app = AppWithLease()
    threading.Thread(target=poll_upstream, args=(app.renew, 0.25), daemon=True).start()
    serve(app)
