"""PostgreSQL with a streaming replica."""

import os
import secrets
import shutil
import signal
import tempfile
from pathlib import Path

from ..company import Company, Fault, Page
from ..system import HOST, Process, component, program, repeat, run, wait_until

NOBODY = 65534
SETTINGS = f"""listen_addresses = '{HOST}'
unix_socket_directories = ''
shared_preload_libraries = 'pg_stat_statements'
shared_buffers = 16MB
dynamic_shared_memory_type = mmap
fsync = off
"""


class Pair:
    """Two servers, identified by port, that swap roles in a failover."""

    def __init__(self) -> None:
        self.primary, self.replica = 7451, 7452
        self.servers: dict[int, Process] = {}
        # PostgreSQL does not run as root, and another user may be unable to read the cache or the clone.
        self.home = Path(tempfile.mkdtemp())
        shutil.copytree(component("postgresql"), self.home / "programs", symlinks=True)
        self.prefix: list[object] = ["env", "-C", self.home, "TZ=UTC"]
        if os.getuid() == 0:
            os.chown(self.home, NOBODY, NOBODY)
            self.prefix += ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
        self.password = password = secrets.token_hex()
        os.environ.update(PGHOST=HOST, PGUSER="postgres", PGDATABASE="postgres", PGPASSWORD=password)
        (self.home / "password").write_text(password)
        options = "-U postgres -A scram-sha-256 --pwfile password -E UTF8 --no-locale --no-sync --wal-segsize=1"
        run(*self.command("initdb"), "-D", self.primary, *options.split())
        (self.home / f"{self.primary}/postgresql.conf").write_text(SETTINGS)
        (self.home / f"{self.primary}/pg_hba.conf").write_text("host all,replication all all scram-sha-256\n")
        self.serve(self.primary)
        self.sql(self.primary, f"CREATE ROLE mon LOGIN PASSWORD '{password}' IN ROLE pg_monitor")
        self.sql(self.primary, "CREATE EXTENSION pg_stat_statements; CREATE TABLE orders (at timestamptz)")
        self.create_replica()

    def command(self, name: str) -> list[object]:
        return [*self.prefix, *program(self.home / "programs", name)]

    def sql(self, port: int, statement: str) -> str:
        return run(*self.command("psql"), "-XAt", "-v", "ON_ERROR_STOP=1", "-p", port, stdin=statement)

    def serve(self, port: int) -> None:
        self.servers[port] = Process(f"postgres-{port}", *self.command("postgres"), "-D", port, "-p", port)
        wait_until("PostgreSQL to start", lambda: self.sql(port, "SELECT 1"), 60)

    def create_replica(self) -> None:
        shutil.rmtree(self.home / str(self.replica), ignore_errors=True)
        run(*self.command("pg_basebackup"), "-D", self.replica, "-p", self.primary, "-R", "-c", "fast", "--no-sync")
        self.serve(self.replica)

    def fail_over(self) -> None:
        self.servers[self.primary].stop(signal.SIGQUIT)
        self.sql(self.replica, "SELECT pg_promote()")
        self.primary, self.replica = self.replica, self.primary


def start(company: Company) -> None:
    pair = Pair()
    repeat(5, lambda: pair.sql(pair.primary, "INSERT INTO orders VALUES (now())"))
    company.secret("postgres", pair.password, [f"{HOST}:{port}" for port in pair.servers])
    for number, port in enumerate(pair.servers, 1):
        check = {"address": f"{HOST}:{port}", "user": "mon", "password_secret": "postgres"}
        company.resource("data", "DATABASE", f"orders-{number}", check={"postgres": check})
    company.faults["failover"] = Fault(
        "The PostgreSQL primary crashes, and its replica is promoted",
        Page("data", r"orders-\d", "refused"),
        pair.fail_over,
        pair.create_replica,
    )
    company.faults["lag"] = Fault(
        "The PostgreSQL replica falls behind",
        Page("data", r"orders-\d", "replica_lag"),
        lambda: pair.sql(pair.replica, "SELECT pg_wal_replay_pause()"),
        lambda: pair.sql(pair.replica, "SELECT pg_wal_replay_resume()"),
    )
