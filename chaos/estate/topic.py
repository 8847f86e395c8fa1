"""A consumer with Pulsar's own client, whose events are compared with those in the nodes' files."""

import json
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from .system import ROOT, EstateError, Process, wait_until

NAME = "persistent://public/default/infrastructure-status"
RECEIVED = Path("topic.jsonl")


@dataclass(frozen=True)
class Event:
    # Includes the incarnation of the cluster, which a restore changes.
    shard: str
    offset: int
    id: str


def read(path: Path) -> list[Event]:
    # The last line may still be incomplete.
    rows = map(json.loads, path.read_bytes().split(b"\n")[:-1])
    return [Event(f"{row['clusterincarnation']}/{row['shard']}", int(row["offset"]), row["id"]) for row in rows]


def compare(written: set[Event], received: list[Event]) -> str:
    """Returns a summary. Fails on a gap or a reordering, but not on a repeat, because delivery is at least once."""
    if not written:
        raise EstateError("the nodes' files have no events")
    if missing := written.difference(received):
        raise EstateError(f"{len(missing)} events are missing from the topic, such as {missing.pop()}")
    deliveries = Counter(received)
    last: dict[str, int] = {}
    for event in deliveries:
        if event.shard in last and event.offset != last[event.shard] + 1:
            raise EstateError(f"in the topic, offset {event.offset} follows {last[event.shard]} in shard {event.shard}")
        last[event.shard] = event.offset
    return f"Pulsar: {len(deliveries)} events, in order and without gaps; {len(received) - len(deliveries)} repeated"


class Topic:
    def __init__(self, python: Path, url: str) -> None:
        Process("consumer", python, ROOT / "tests/src/consumer.py", url, NAME, RECEIVED, 1).wait_for("ready")

    def verify(self, seconds: float = 120) -> str:
        """Waits until the consumer has all events so far, and returns a summary."""
        written = {event for path in Path().glob("n?/events*.jsonl") for event in read(path)}
        wait_until("the consumer", lambda: compare(written, read(RECEIVED)), seconds)
        return compare(written, read(RECEIVED))
