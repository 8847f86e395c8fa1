"""Clients that load a scenario's server on 127.0.0.1 until they are stopped.

Usage: traffic.py KIND PORT COUNT [ARGUMENT]
"""

import contextlib
import http.client
import signal
import socket
import struct
import sys
import time

HOST = "127.0.0.1"


def repeat(action, per_second):
    """Ignores errors, because the scenarios break the server on purpose."""
    while True:
        with contextlib.suppress(OSError, http.client.HTTPException):
            action()
        time.sleep(1 / per_second)


def requests(port, per_second, path="/", body=None):
    def send():
        with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=2)) as connection:
            connection.request("POST" if body else "GET", path, body)
            connection.getresponse().read()

    repeat(send, per_second)


def queries(port, per_second, name):
    """Queries an A record (RFC 1035, section 4.1), without waiting for the answers."""
    header = struct.pack("!6H", 1, 0x0100, 1, 0, 0, 0)
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    message = header + labels + struct.pack("!BHH", 0, 1, 1)
    client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    repeat(lambda: client.sendto(message, (HOST, port)), per_second)


@contextlib.contextmanager
def unfinished_requests(port, count, pause=0.0):
    with contextlib.ExitStack() as connections:
        for _ in range(count):
            connection = connections.enter_context(socket.create_connection((HOST, port)))
            with contextlib.suppress(ConnectionError):
                connection.sendall(b"GET / HTTP/1.1\r\n")
            time.sleep(pause)
        yield connection


def stalled(port, count):
    # A nearly full nginx closes the connections from which it has read nothing yet, which would leave it free ones.
    with unfinished_requests(port, count, pause=0.005):
        signal.pause()


def bursts(port, count):
    def burst():
        with unfinished_requests(port, count) as last:
            # Returns when the server drops it.
            last.settimeout(1)
            last.recv(1)

    repeat(burst, per_second=0.4)


if __name__ == "__main__":
    kinds = {kind.__name__: kind for kind in (requests, queries, stalled, bursts)}
    kinds[sys.argv[1]](int(sys.argv[2]), int(sys.argv[3]), *sys.argv[4:])
