"""Generators for values that schemathesis cannot derive from the schema: tokens that only the node can issue, and
strings whose grammar is not a regular expression. /openapi.json refers to them by format name."""

import base64
import json
import os
import urllib.request
from datetime import datetime

import schemathesis
from hypothesis import strategies as st

BASE = os.environ["BELLWETHER_SERVER"]
RESOURCES = f"{BASE}/api/v1/infrastructure/resources"

# One check of each kind. Their interval is too long for any of them to run during a test.
CHECKS = [
    {"push": {"ttl": "1h"}},
    {"tcp": {"address": "127.0.0.1:9"}},
    {"http": {"url": "http://127.0.0.1:9/", "status": ["200-299"], "body_contains": "ok"}},
    {"dns": {"name": "localhost", "type": "A"}},
    {"icmp": {"host": "127.0.0.1", "count": 1}},
    {"tls": {"address": "127.0.0.1:9", "min_days": 7}},
]


def tokens():
    """Returns a cursor and a page token issued by the node."""
    with urllib.request.urlopen(f"{RESOURCES}?limit=1", timeout=10) as response:
        cursor, link = response.headers["Bellwether-Cursor"], response.headers["Link"]
    return cursor, link.split("continue=")[1].split(">")[0]


CURSOR, PAGE = tokens()
with urllib.request.urlopen(f"{RESOURCES}?limit=1", timeout=10) as first:
    FIELDS = list(json.load(first)[0])
KEYS = st.from_regex(r"\A[a-z]([a-z0-9._-]{0,20}[a-z0-9])?\Z")
VALUES = st.from_regex(r"\A([a-zA-Z0-9]([a-zA-Z0-9._-]{0,20}[a-zA-Z0-9])?)?\Z")
LISTS = st.lists(VALUES, min_size=1, max_size=3).map(",".join)
REQUIREMENTS = st.one_of(
    KEYS,
    KEYS.map("!{}".format),
    st.tuples(KEYS, st.sampled_from(["=", "==", "!="]), VALUES).map("".join),
    st.tuples(KEYS, st.sampled_from([" in ", " notin "]), LISTS).map(lambda t: f"{t[0]}{t[1]}({t[2]})"),
)

schemathesis.openapi.format("label-selector", st.lists(REQUIREMENTS, max_size=4).map(",".join))
schemathesis.openapi.format("bellwether-cursor", st.just(CURSOR))
schemathesis.openapi.format("bellwether-page", st.just(PAGE))
FINDING = {"state": "fail", "severity": "high", "rule": "", "resource_id": "a", "subject": "", "part": "", "is_gap": False}
FINDING_PAGE = base64.urlsafe_b64encode(json.dumps(FINDING).encode()).decode().rstrip("=")
schemathesis.openapi.format("bellwether-finding-page", st.just(FINDING_PAGE))
schemathesis.openapi.format("bellwether-rule", st.just("tls-weak-key"))
schemathesis.openapi.format(
    "entity-tag",
    st.one_of(
        st.just("*"),
        st.integers(0, 2**63).map('"g{0}.r{0}"'.format),
        st.integers(0, 2**63).map('W/"g1.r{0}"'.format),
    ),
)
# Always request all fields, because a partial response would violate the schema's `required` list.
schemathesis.openapi.format("bellwether-fields", st.permutations(FIELDS).map(",".join))
schemathesis.openapi.format("asterisk", st.just("*"))
# The API rejects times before 1970, which the format does not express.
schemathesis.openapi.format(
    "date-time",
    st.datetimes(min_value=datetime(1970, 1, 2), max_value=datetime(9999, 12, 30)).map(
        lambda time: f"{time.isoformat(timespec='milliseconds')}Z"
    ),
)
schemathesis.openapi.format(
    "bellwether-span",
    st.one_of(
        st.integers(1, 30).map("{}d".format),
        st.integers(1, 86_400).map("{}s".format),
        st.sampled_from(["1h30m", "500ms", "1d2h3m4s5ms"]),
    ),
)


@schemathesis.hook
def before_load_schema(context, raw_schema):
    """Accepts any object as a check, because `map_body` would replace an invalid check with a valid one."""
    raw_schema["components"]["schemas"]["Check"] = {"type": "object"}


@schemathesis.hook
def filter_query(context, query):
    """Skips long queries: a request head over 64 KiB is rejected before routing, with an empty response body."""
    return sum(len(str(value).encode("utf-8", "replace")) for value in (query or {}).values()) < 15_000


@schemathesis.hook
def map_body(context, body):
    """Substitutes valid checks, so that most declarations reach storage. Random objects are almost never valid."""
    operation = context.operation
    name = operation.definition.raw.get("operationId") if operation else None
    if name == "putResources" and isinstance(body, list):
        return [with_check(declaration) for declaration in body]
    return with_check(body) if name in ("putResource", "validateCheck", "recognizeExporter") else body


def with_check(body):
    """Replaces the declaration's check with one from CHECKS, which target only loopback."""
    if isinstance(body, dict) and isinstance(body.get("check"), dict):
        return {**body, "check": CHECKS[len(repr(body)) % len(CHECKS)]}
    return body


REPEATABLE = {"resource_type", "health_status", "namespace", "region", "cluster_id", "managed_by"}


@schemathesis.hook
def filter_case(context, case):
    """These filters may be repeated, which their single-value schema does not express."""
    query = case.query if isinstance(case.query, dict) else {}
    return not any(isinstance(query.get(name), (list, dict)) for name in REPEATABLE)
