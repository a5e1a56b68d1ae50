"""A toy TCP and UDP service. It calls the function that each line of standard input names."""

import json
import os
import queue
import resource
import socket
import sys
import threading

NAME = sys.argv[1]
listeners = []
connections = queue.SimpleQueue()
received = []
waiting = {}
datagrams = socket.socket(type=socket.SOCK_DGRAM)


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def listen(host, port):
    """Greet each caller with the node's name. After the caller's EOF, send back what it sent."""

    def converse(connection):
        with connection, connection.makefile("rb") as stream:
            connection.sendall(NAME.encode())
            data = stream.read()
            received.append(data[:100].decode())
            connection.sendall(data)

    def accept():
        while True:
            in_background(converse, listener.accept()[0])

    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listener = socket.create_server((host, port), family=family, dualstack_ipv6=host == "::")
    listeners.append(listener)
    in_background(accept)


def listen_udp(host, port):
    """Record each datagram, and respond to it with the node's name."""

    def serve():
        while True:
            data, sender = server.recvfrom(100)
            received.append(data.decode())
            server.sendto(NAME.encode(), sender)

    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((host, port))
    in_background(serve)


def dial(host, port):
    connections.put(socket.create_connection((host, port)))


def dial_in_background(host, port):
    in_background(dial, host, port)


def greeting():
    return connections.get().recv(100).decode()


def wait_for_more(host, port, name):
    """Connect, and record how the connection ends. The one named "keepalive" sends probes."""

    def wait():
        try:
            received.append(f"{name} got {connection.recv(100)}")
        except ConnectionResetError:
            received.append(f"{name} was reset")

    connection = waiting[name] = socket.create_connection((host, port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 1)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 100)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, name == "keepalive")
    connection.recv(100)
    in_background(wait)


def send_more(name):
    waiting[name].sendall(b"more")


def is_idle():
    """Return whether only the main thread and the listeners' threads are left."""
    return threading.active_count() == 1 + len(listeners)


def dial_from_new_session(host, port):
    if os.fork() == 0:
        os.setsid()
        with socket.create_connection((host, port)) as connection:
            connection.recv(100)
        os._exit(0)


def set_tag(tag):
    resource.setrlimit(10, (tag, resource.RLIM_INFINITY))


def dial_from_daemon(host, port):
    if os.fork() == 0:
        os.setsid()
        parent = os.getpid()
        if os.fork() == 0:
            while os.getppid() == parent:
                os.sched_yield()
            with socket.create_connection((host, port)) as connection:
                connection.recv(100)
        os._exit(0)


def send_and_close(host, port, text):
    with socket.create_connection((host, port)) as connection:
        connection.sendall(text.encode())


def send_and_wait(host, port, text):
    connection = socket.create_connection((host, port))
    connection.recv(100)
    connection.sendall(text.encode())
    connection.shutdown(socket.SHUT_WR)
    connections.put(connection)


def send_udp(host, port, text):
    datagrams.sendto(text.encode(), (host, port))


def messages():
    return received


def user():
    return os.getuid()


threading.excepthook = lambda _: None  # a connection may be reset at any time
for line in sys.stdin:
    name, *arguments = json.loads(line)
    try:
        result = globals()[name](*arguments)
    except OSError as error:
        result = type(error).__name__
    os.write(1, json.dumps(result).encode() + b"\n")
