"""The command line. scripts/estate prepares the binaries, the directories and the namespaces."""

import argparse
import ctypes
import os
import signal
import socket
import sys
from pathlib import Path

from . import drill, menu, parts, regions, retention, upgrade
from .cluster import PORTS
from .company import Company
from .parts import monitor, web
from .system import ISOLATED, EstateError, Process, forward, log

CLONE_NEWNET = 0x40000000


def listen() -> list[socket.socket]:
    try:
        return [socket.create_server(("127.0.0.1", port)) for port in PORTS.values()]
    except OSError as error:
        raise EstateError(f"{error.strerror}; stop the other demo first") from error


def isolate(binaries: Path, listeners: list[socket.socket]) -> None:
    """Moves to a new network namespace, which only the listeners lead into. Must run before any thread starts."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        raise EstateError(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
    regions.build(binaries)
    for listener, address in zip(listeners, regions.ADDRESS.values(), strict=False):
        forward(listener, address)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/estate")
    parser.add_argument("--binaries", type=Path, required=True, help=argparse.SUPPRESS)
    estate = argparse.ArgumentParser(add_help=False)
    estate.add_argument("--parts", nargs="+", choices=parts.PARTS, default=list(parts.PARTS), help="default: all")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("demo", parents=[estate])
    drill.add_arguments(commands.add_parser("drill", parents=[estate]))
    upgrading = commands.add_parser("upgrade")
    upgrading.add_argument("old", type=Path, help="the absolute path of bellwether 0.4.0, beside its bellwether-agent")
    upgrading.add_argument(
        "--parts", nargs="*", choices=upgrade.PARTS, default=list(upgrade.PARTS), help="default: all"
    )
    commands.add_parser("retention").add_argument("--days", type=int, default=40, help="default: %(default)s")
    return parser.parse_args()


def execute(arguments: argparse.Namespace) -> bool:
    if ISOLATED:
        isolate(arguments.binaries, listen() if arguments.command == "demo" else [])
    else:
        for listener in listen():
            listener.close()
    company = Company(arguments.binaries)
    if arguments.command == "upgrade":
        return upgrade.run(company, arguments.old, arguments.parts)
    if arguments.command == "retention":
        return retention.run(company, arguments.days)
    if arguments.command == "demo":
        web.start_cdn(company)
    if arguments.command == "drill":
        monitor.prepare_clocks(company)
    parts.start(company, arguments.parts)
    if arguments.command == "drill":
        return drill.run(company, arguments)
    menu.run(company)
    return True


def main() -> int:
    arguments = parse_arguments()
    signals = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP]
    for number in signals:
        signal.signal(number, signal.default_int_handler)
    try:
        return 0 if execute(arguments) else 1
    except (EstateError, OSError) as error:
        log(f"{arguments.command}: {error}\nThe logs are in {Path.cwd()}")
        return 1
    except KeyboardInterrupt:
        return 0 if arguments.command == "demo" else 130
    finally:
        for number in signals:
            signal.signal(number, signal.SIG_IGN)
        Process.stop_all()


sys.exit(main())
