"""Draws rounds at random. A round's text has every choice, so passing it as an argument replays the round."""

import random
from argparse import ArgumentTypeError
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import Enum

from ..parts.monitor import FAULTS, Kind

# The outages of one system would hide each other, so they never overlap.
SYSTEMS = [
    *([name] for name in ["site", "hang", "payments", "certificate", "deploy", "deployment", "branch"]),
    ["missed-job"],
    ["failed-job"],
    ["queue", "second-queue"],
    ["on-call", "handover"],
    ["machine", "reboot"],
    ["failover", "lag"],
    ["redis", "redis-full"],
    ["switch", "uplink", "host", "firmware", "disk", "second-disk", "container", "stop-container"],
    ["rollout", "node", "drain", "release"],
    ["instance", "region", "stop-instance"],
]
SYSTEM_OF = {name: system for system in SYSTEMS for name in system}
# These write to the monitor's API, which needs a quorum.
WRITERS = {"deploy", "deployment", "firmware", "reboot", "handover"}
# A port that goes down twice in ten minutes is flapping, which rightly pages. These rounds in between prevent that.
PORT_OUTAGES = {"switch", "uplink", "host", "firmware"}
PORT_REST_ROUNDS = 3
OUTAGES_PER_ROUND = 4
# The leader of `meta` when the round begins, and the nodes after it.
ROLES = ["leader", "second", "third"]
# Alerts about the monitor wait a minute, and its nodes are polled every 10 s.
LONG_SECONDS = 80


class Moment(Enum):
    """The start of the monitor's fault."""

    # `delay` seconds before the outages.
    BEFORE = "before"
    # `delay` seconds after the first alert fires. Its page is due after the `group_wait` of 5 s.
    DETECTED = "detected"
    # After the pages, and `delay` seconds before the repairs.
    RECOVERY = "recovery"


@dataclass(frozen=True)
class Round:
    outages: list[str]
    fault: str = ""
    role: str = ROLES[0]
    moment: Moment = Moment.BEFORE
    delay: float = 5
    seconds: float = LONG_SECONDS

    def __str__(self) -> str:
        fault = f"/{self.fault}:{self.role}:{self.moment.value}:{self.delay:g}:{self.seconds:g}"
        return "+".join(self.outages) + (fault if self.fault else "")


def one_of(word: str, choices: Collection[str]) -> str:
    if word not in choices:
        raise ArgumentTypeError(f"`{word}` is not one of: {', '.join(choices)}")
    return word


def parse(text: str) -> Round:
    names, _, rest = text.partition("/")
    outages = [one_of(name, SYSTEM_OF) for name in names.split("+")]
    match rest.split(":"):
        case [""]:
            return Round(outages)
        case [fault]:
            return Round(outages, one_of(fault, FAULTS))
        case [fault, role, moment, delay, seconds]:
            start = Moment(one_of(moment, [one.value for one in Moment]))
            return Round(outages, one_of(fault, FAULTS), one_of(role, ROLES), start, float(delay), float(seconds))
    raise ArgumentTypeError(f"`{text}` is not OUTAGE[+OUTAGE…][/FAULT[:NODE:MOMENT:DELAY:SECONDS]]")


def draw(seed: int, outages: list[str], faults: list[str]) -> Iterator[Round]:
    """Takes the kinds of fault in shuffled turns, so that a short run has all of them."""
    generator = random.Random(seed)
    kinds = list(dict.fromkeys(FAULTS[name].kind for name in faults))
    chosen: list[str] = []
    port_rest = 0
    while True:
        for kind in generator.sample(kinds, len(kinds)):
            possible = [name for name in outages if kind is not Kind.QUORUM or name not in WRITERS]
            if port_rest:
                possible = [name for name in possible if name not in PORT_OUTAGES]
            # The systems of the previous round are still recovering.
            chosen = draw_outages(generator, possible, chosen) or draw_outages(generator, possible, [])
            port_rest = PORT_REST_ROUNDS if PORT_OUTAGES.intersection(chosen) else max(0, port_rest - 1)
            fault = generator.choice([name for name in faults if FAULTS[name].kind is kind])
            role = generator.choices(ROLES, weights=[4, 1, 1])[0]
            moment = generator.choice(list(Moment))
            seconds = generator.choice([generator.randint(5, 50), generator.randint(LONG_SECONDS, 100)])
            if kind is Kind.UPGRADE:
                # About the time that the restarts take.
                seconds = 20
            delay = {
                Moment.BEFORE: generator.uniform(0, min(seconds, 15)),
                Moment.DETECTED: generator.uniform(0, 5),
                Moment.RECOVERY: generator.uniform(max(0, seconds - 25), seconds - 5),
            }
            yield Round(chosen, fault, role, moment, round(delay[moment], 1), seconds)


def draw_outages(generator: random.Random, outages: list[str], busy: list[str]) -> list[str]:
    chosen: list[str] = []
    for name in generator.sample(outages, len(outages)):
        if set(SYSTEM_OF[name]).isdisjoint(busy + chosen):
            chosen.append(name)
    return chosen[:OUTAGES_PER_ROUND]
