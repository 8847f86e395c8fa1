"""Redis, and a site that needs it."""

import os
import secrets
import socket
from pathlib import Path

from ..company import Company, Fault, Page
from ..system import HOST, Process, Server, component, program, run

PORT = 7453


def checkout(_path: str, _body: bytes) -> tuple[int, str]:
    try:
        socket.create_connection((HOST, PORT)).close()
    except OSError:
        return 500, "the session store is unavailable"
    return 200, "ok"


def start(company: Company) -> None:
    redis = component("redis")
    password = os.environ["REDISCLI_AUTH"] = secrets.token_hex()
    company.secret("redis", password, [f"{HOST}:{PORT}"])
    Path("redis.conf").write_text(f'bind {HOST}\nport {PORT}\nsave ""\nrequirepass {password}\n')
    server = Process("redis", *program(redis, "redis-server"), "redis.conf")
    server.wait_for("Ready to accept")

    def limit_memory(size: str) -> None:
        run(*program(redis, "redis-cli"), "-h", HOST, "-p", PORT, "config", "set", "maxmemory", size)

    check = {"address": f"{HOST}:{PORT}", "password_secret": "redis"}
    company.resource("data", "DATABASE", "sessions", check={"redis": check})
    company.resource("shop", "ENDPOINT", "checkout", url=Server(checkout).url, depends_on=["database:sessions"])
    company.faults["redis"] = Fault(
        "Redis crashes, and the checkout with it",
        Page("data", "sessions is", "refused"),
        server.kill,
        server.start,
        dependent_page=Page("shop", "checkout is", "500"),
    )
    company.faults["redis-full"] = Fault(
        "Redis runs out of memory",
        Page("data", "sessions is", "memory"),
        lambda: limit_memory("500kb"),
        lambda: limit_memory("0"),
    )
