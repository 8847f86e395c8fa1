"""Combines outages of the estate with faults of the monitor, and checks that each affected team is paged once."""

import argparse
import itertools
import random
import time

from ..company import Company
from ..parts.monitor import FAULTS, Kind
from ..system import EstateError, log
from . import rounds
from .runner import HOLD_SECONDS
from .runner import Drill as Drill
from .verdict import Outage as Outage


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("named", nargs="*", type=rounds.parse, metavar="ROUND", help="such as: switch site+redis/link")
    parser.add_argument("--rounds", type=int, default=len(Kind), help="random rounds; default: %(default)s")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="default: a new one")
    parser.add_argument("--hold", type=int, default=HOLD_SECONDS, help="seconds per outage; default: %(default)s")


def choose(company: Company, arguments: argparse.Namespace, notes: list[str]) -> list[rounds.Round]:
    outages = [name for name in rounds.SYSTEM_OF if name in company.faults]
    faults = [name for name, fault in FAULTS.items() if fault.is_available(company)]
    left_out = {*rounds.SYSTEM_OF, *FAULTS}.difference(outages, faults)
    for plan in arguments.named:
        if needed := left_out.intersection([*plan.outages, plan.fault]):
            raise EstateError(f"`{min(needed)}` needs root, libfaketime or a part that was left out")
    if arguments.named:
        return list(arguments.named)
    if arguments.rounds < 1 or rounds.WRITERS.issuperset(outages):
        raise EstateError("there is nothing to draw; use at least one round, and a part such as `web`")
    notes.append(f"Seed: {arguments.seed}; left out: {', '.join(sorted(left_out)) or 'nothing'}")
    log(notes[-1])
    return list(itertools.islice(rounds.draw(arguments.seed, outages, faults), arguments.rounds))


def run(company: Company, arguments: argparse.Namespace) -> bool:
    drill = Drill(company)
    try:
        for plan in choose(company, arguments, drill.notes):
            drill.run_round(plan, arguments.hold)
            drill.results(time.time()).save()
        drill.finish()
    except KeyboardInterrupt:
        drill.notes.append("Interrupted")
        drill.report(time.time())
        raise
    return drill.report()
