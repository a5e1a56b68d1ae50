"""A machine in the world: its clock, the speeds of its link and disk, and its one process."""

from math import inf


class Machine:
    """A subclass embeds the core, and has `boot`, `receive`, `tick`, `pump` and `server`."""

    def __init__(self, world, name):
        self.world, self.name, self.id, self.address = world, name, name, name
        self.rate = world.choose(world.clock_rates)
        self.latency, self.jitter, self.loss = 0, 0, 0
        self.bandwidth = inf  # of the links to this machine, in bytes per second
        self.bytes_received, self.longest_wait = 0, 0
        self.sync_time, self.disk_speed = 0, inf
        self.process = None  # the observer of the running process
        self.alarm = None

    def clock(self):
        return self.world.now * self.rate

    def new_process(self, **options):
        world, self.alarm = self.world, None
        self.process = world.observer.new_process(self.id, clock=world.read_clock, **options)
        return self.process

    def start(self):
        self.boot()
        self.pump()

    def crash(self):
        if self.process:
            self.process.stopped()
        self.process = None

    def restart(self):
        self.crash()
        self.start()

    def do(self, action, *arguments):
        """Call *action*, and then carry out the work that it has caused."""
        action(*arguments)
        self.world.after_step(self)
        if self.process:
            self.pump()

    def later(self, delay, action, *arguments):
        """Call `do` after *delay*, unless the process has stopped by then."""
        process = self.process
        self.world.after(delay, lambda: self.process is process and self.do(action, *arguments))

    def wake_at(self, deadline):
        if self.process and deadline != self.alarm:
            self.alarm, wait = deadline, (deadline - self.clock()) / self.rate
            self.world.after(wait + 1e-9 if wait > 0 else 0, lambda: self._ring(deadline))

    def _ring(self, deadline):
        if self.process and deadline == self.alarm:
            self.alarm = None
            self.do(self.tick)

    def disk_delay(self):
        conditions = self.world.conditions_of(self.name)
        return conditions.draw(conditions.disk, self.world.rng)

    def disk_time(self, size):
        return self.disk_delay() + self.sync_time + size / self.disk_speed

    def report(self, method, value):
        """Report to the conformance check."""
        self.process.record(method, value)

    def send(self, address, data):
        self.report("sent", data)
        if address in self.world.listeners:
            self.world.send(self.name, self.world.listeners[address], data)
