"""Proves that a backup has everything: the lists of what a node stores come from its source code."""

import io
import re
import subprocess
from collections import defaultdict
from pathlib import Path

from ..cluster import PORTS
from ..system import ROOT
from .views import verdict

# The kinds of record that the backup need not have, by the reason.
ABSENT = {
    "local to a node or its log": "Entry Vote Purged Committed Applied Keyframe Journal Gap",
    "stored only for moments": "Staged note/ Request",
    "that need a source": "Source RemovedDiscovered checkpoint/ custom/ change-cursor/ request-day/",
    "that need a node without `auth`": "auth-switch address-exception/ quick-start/",
    "not created by this test": "Leaderless external-history",
}
# A running cluster rewrites the values of these, so only their keys are compared.
REWRITTEN = (
    "Head State Sink Node Source Backfill Forwarded backlog-day/ finding-part/ request-day/ change-cursor/ delivery/ "
    "rules head"
)
# A restore drops these, or they expire within minutes. The views and the pages show that open alerts remain.
DROPPED = "RestartLock Request note/ alert/ group/ incident/"
# The other entries of a data directory. docs/operate/backup.md says why a backup does not have them.
FILES = (
    "raft history CLUSTER JOIN LOCK SYNCED api.sock node-alerts.json unconfirmed-alerts.json logs history-queue pings "
    "last-good-configuration.json"
)


def declared(file: str, value: str) -> dict[str, str]:
    return dict(re.findall(rf"^    (\w+) = {value},$", (ROOT / file).read_text(), re.MULTILINE))


def key_prefixes() -> dict[str, bytes]:
    """Returns the start of the keys of each kind of record, and of each collection of stored objects."""
    kinds = {name: bytes.fromhex(byte) for name, byte in declared("raft/src/store/keys.rs", "0x(..)").items()}
    store = kinds.pop("ActiveRecord")
    return kinds | {text: store + text.encode() for text in declared("services/store/src/prefix.rs", '"(.+)"').values()}


def varint(stream: io.BytesIO) -> int:
    byte = stream.read(1)[0]
    return byte if byte < 0x80 else byte - 0x80 + (varint(stream) << 7)


def read(backups: str) -> dict[str, dict[bytes, bytes]]:
    """Returns the records of each kind. raft/src/store/snapshot.rs has the format."""
    prefixes = key_prefixes()
    records: dict[str, dict[bytes, bytes]] = defaultdict(dict)
    for file in Path(backups).glob("*/*.zst"):
        stream = io.BytesIO(subprocess.check_output(["zstd", "-dc", file])[1:])
        for _ in range(varint(stream)):
            key = stream.read(varint(stream))
            kind = next((name for name, prefix in prefixes.items() if key.startswith(prefix)), "unknown")
            records[kind][file.stem.encode() + key] = stream.read(varint(stream))
    return records


def report_files() -> bool:
    found = {entry.name for node in PORTS for entry in Path(node, "data").iterdir()}
    return verdict("Entries of the data directories", [f"{name} is new" for name in found - set(FILES.split())])


def report(original: str, restored: str) -> bool:
    """Compares a backup with one of the cluster that was restored from it."""
    before = read(original)
    after = read(restored)
    absent = key_prefixes().keys() - before.keys()
    for reason, kinds in ABSENT.items():
        print(f"Kinds of record {reason}: {', '.join(sorted(absent.intersection(kinds.split())))}")
        absent -= set(kinds.split())
    problems = [f"the backup has no {kind}; create one in state.py" for kind in sorted(absent)]
    for kind in sorted(before.keys() - set(DROPPED.split())):
        if lost := before[kind].keys() - after[kind].keys():
            problems.append(f"{kind}: {len(lost)} lost, such as {min(lost)!r}")
        elif kind not in REWRITTEN.split() and (changed := before[kind].items() - after[kind].items()):
            problems.append(f"{kind}: {len(changed)} changed, such as {min(changed)[0]!r}")
    return verdict(f"{sum(map(len, before.values()))} restored records of {len(before)} kinds", problems)
