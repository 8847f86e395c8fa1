"""Processes, sockets and waiting."""

import contextlib
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

ROOT = Path(__file__).resolve().parents[2]
# Whether scripts/estate has given the estate its own namespaces, which needs root.
ISOLATED = bool(os.environ.get("ESTATE_ISOLATED"))
# The address of the estate's servers. Nodes do not stand in for each other to reach a loopback address.
HOST = "192.0.2.100" if ISOLATED else "127.0.0.1"
Json = dict[str, Any]


class EstateError(Exception):
    """A step failed. The message is meant for the user."""


class UnavailableError(EstateError):
    """This machine cannot run a part of the estate."""


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(*command: object, stdin: str = "", check: bool = True, timeout: float = 120, env: Json | None = None) -> str:
    """Runs a command and returns its output. `env` has additional variables."""
    words = [str(word) for word in command]
    try:
        result = subprocess.run(
            words,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
            env=os.environ | (env or {}),
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise EstateError(str(error)) from error
    if check and result.returncode:
        raise EstateError(f"`{' '.join(words)}` failed: {(result.stderr or result.stdout).strip()}")
    return result.stdout


def component(name: str) -> Path:
    try:
        return Path(run(ROOT / "scripts/components", name).strip())
    except EstateError as error:
        raise UnavailableError(f"{name} is not installed; run `scripts/components {name}` for the reason") from error


def program(directory: Path, name: str) -> list[object]:
    """Returns the command for a program of a component that has its own libraries."""
    return ["env", f"LD_LIBRARY_PATH={directory}/libraries", directory / "bin" / name]


def wait_until[T](description: str, condition: Callable[[], T], seconds: float = 180) -> T:
    """Polls until the condition is true, and returns its value. An error counts as false."""
    deadline, cause = time.monotonic() + seconds, ""
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
            cause = ""
        except (EstateError, OSError) as error:
            cause = f": {error}"
        time.sleep(0.5)
    raise EstateError(f"timed out waiting for {description}{cause}")


def background(task: Callable[[], object]) -> None:
    threading.Thread(target=task, daemon=True).start()


def repeat(seconds: float, task: Callable[[], object]) -> None:
    """Runs a task periodically. Errors are ignored, because a fault may have stopped its server."""

    def loop() -> None:
        while True:
            with contextlib.suppress(EstateError, OSError):
                task()
            time.sleep(seconds)

    background(loop)


class Process:
    """A restartable process group that writes to NAME.log."""

    _all: ClassVar[list[Process]] = []

    def __init__(self, name: str, *command: object) -> None:
        self.command = [str(word) for word in command]
        self.log = Path(f"{name}.log")
        self.start()
        self._all.append(self)

    def start(self) -> None:
        with self.log.open("ab") as output:
            self.child = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
            )

    def is_running(self) -> bool:
        return self.child.poll() is None

    def send(self, number: signal.Signals) -> None:
        if self.is_running():
            os.killpg(self.child.pid, number)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        self.send(number)
        self.child.wait(60)

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def wait_for(self, text: str) -> None:
        wait_until(f"`{text}` in {self.log}", lambda: text in self.log.read_text() or not self.is_running())
        if not self.is_running():
            raise EstateError(f"{self.log.stem} exited: {self.log.read_text()[-500:].strip()}")

    @classmethod
    def stop_all(cls) -> None:
        for process in cls._all:
            process.send(signal.SIGTERM)
        deadline = time.monotonic() + 10
        for process in cls._all:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.child.wait(max(0, deadline - time.monotonic()))
            process.kill()


class Server(ThreadingHTTPServer):
    """An HTTP server on a free port. `respond` maps a path and a request body to a status and a text."""

    request_queue_size = 1024

    def __init__(self, respond: Callable[[str, bytes], tuple[int, str]]) -> None:
        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                status, text = respond(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
                self.send_response_only(status)
                self.send_header("Content-Type", "text/plain; charset=utf-8")
                self.send_header("Content-Length", str(len(text.encode())))
                self.end_headers()
                self.wfile.write(text.encode())

            def do_POST(self) -> None:
                self.do_GET()

            def handle(self) -> None:
                # A check that has timed out closes its connection.
                with contextlib.suppress(ConnectionError):
                    super().handle()

        super().__init__((HOST, 0), Handler)
        self.address = f"{HOST}:{self.server_port}"
        self.url = f"http://{self.address}"
        background(self.serve_forever)


def forward(listener: socket.socket, address: str) -> None:
    """Connects the listener's clients to the same port of an address in the current namespace."""

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def accept() -> None:
        client, _ = listener.accept()
        server = socket.create_connection((address, listener.getsockname()[1]))
        background(lambda: copy(client, server))
        background(lambda: copy(server, client))

    repeat(0, accept)
