"""Mock accounts of AWS, Google Cloud and Azure, behind a proxy that injects faults."""

import json
import os
import re
import urllib.request

from ..company import Company, Fault, Page
from ..system import EstateError, Json, Process, UnavailableError, component, run

ACCOUNT = "111111111111"
SOURCES: dict[str, Json] = {
    "aws": {
        "regions": ["eu-west-1", "us-east-1"],
        "accounts": [{"role_arn": f"arn:aws:iam::{ACCOUNT}:role/monitor"}],
        "cost": {"export": "s3://bills/focus"},
    },
    "google": {"projects": ["shop-prod"], "zones": ["europe-west1-b", "us-east1-c"]},
    "azure": {"cost": {"export": "https://shop.blob.core.windows.net/bills/focus"}},
}


def is_built(company: Company, cloud: str) -> bool:
    return bool(run(company.cluster.binary, "explain", cloud, check=False))


def start(company: Company) -> None:
    if not is_built(company, "aws"):
        raise UnavailableError("the binary is built without the feature `aws`")
    for name in ["moto", "gcplocal"]:
        component(name)
    mocks = Process("clouds", company.binaries / "clouds")
    mocks.wait_for("GOOGLE_APPLICATION_CREDENTIALS")
    os.environ.update(re.findall(r"export (\w+)='(.*)'", mocks.log.read_text()))
    for cloud, keys in SOURCES.items():
        if is_built(company, cloud):
            company.source("platform", **{cloud: {"name": cloud, "refresh": "10s", **keys}})
    company.route("platform", "cloud=~.+")
    endpoint = os.environ["AWS_ENDPOINT_URL"]
    active: dict[str, Json] = {}

    def ec2(query: str) -> str:
        scope = "Credential=demo/20260101/eu-west-1/ec2/aws4_request, SignedHeaders=host, Signature=0"
        headers = {"x-moto-account-id": ACCOUNT, "Authorization": f"AWS4-HMAC-SHA256 {scope}"}
        request = urllib.request.Request(endpoint, f"Version=2016-11-15&Action={query}".encode(), headers)
        return str(urllib.request.urlopen(request, timeout=30).read().decode())

    def instance(name: str) -> str:
        response = ec2(f"DescribeInstances&Filter.1.Name=tag:Name&Filter.1.Value.1={name}")
        if not (found := re.search(r"<instanceId>(.*?)<", response)):
            raise EstateError(f"the mock account has no instance {name}")
        return found[1]

    def set_fault(name: str, **keys: object) -> None:
        active[name] = keys
        body = json.dumps([{"cloud": "aws", **fault} for fault in active.values() if fault]).encode()
        urllib.request.urlopen(urllib.request.Request(f"{endpoint}/_faults", body, method="PUT"), timeout=30).close()

    web, batch = instance("web-1"), instance("batch-1")
    company.faults["instance"] = Fault(
        "An EC2 instance fails",
        Page("platform", f"instance:{ACCOUNT}:{web}", "status check"),
        lambda: set_fault("instance", fault={"failing": web}),
        lambda: set_fault("instance"),
    )
    company.faults["region"] = Fault(
        "An AWS region is unreachable",
        Page("platform", "source:aws", "us-east-1"),
        lambda: set_fault("region", only="us-east-1", fault="dark"),
        lambda: set_fault("region"),
    )
    company.faults["stop-instance"] = Fault(
        "An EC2 instance is stopped",
        None,
        lambda: ec2(f"StopInstances&InstanceId.1={batch}"),
        lambda: ec2(f"StartInstances&InstanceId.1={batch}"),
    )
