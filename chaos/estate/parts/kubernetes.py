"""A real Kubernetes control plane with simulated nodes."""

import json
import os
import shutil
from pathlib import Path

from ..company import Company, Fault, Page
from ..system import Process, component, run


def start(company: Company) -> None:
    *_, programs = map(component, ["etcd", "kwok", "kubernetes"])
    plane = Process("kubernetes", company.binaries / "control-plane")
    plane.wait_for("/")
    shutil.copy(plane.log.read_text().strip(), "kubeconfig")
    os.environ["KUBECONFIG"] = os.path.abspath("kubeconfig")

    def kubectl(command: str, stdin: str = "") -> None:
        run(programs / "kubectl", "--cache-dir=kubectl", *command.split(), stdin=stdin)

    def fault(title: str, page: Page | None, inject: str, repair: str) -> Fault:
        return Fault(title, page, lambda: kubectl(inject), lambda: kubectl(repair))

    for number in range(1, 6):
        metadata = {"name": f"node-{number}", "labels": {"power": "on"}}
        kubectl("apply -f -", json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": metadata}))
    for name in ["api", "cart", "worker"]:
        kubectl(f"create deployment {name} --image=registry.example/{name}:1 --replicas=8")
        kubectl(f"rollout status deployment/{name}")
    kubectl('patch deployment api -p {"spec":{"progressDeadlineSeconds":30}}')
    config = json.loads(Path("kubeconfig").read_text())
    server, authority = (config["clusters"][0]["cluster"][key] for key in ["server", "certificate-authority"])
    company.secret("prod", config["users"][0]["user"]["token"], [server])
    access = {"server": server, "token_secret": "prod", "certificate_authority": Path(authority).read_text()}
    company.source("platform", kubernetes={"name": "prod", **access})
    company.route("platform", "cluster_id=prod")
    company.faults |= {
        "rollout": fault(
            "A rollout is stuck on a missing image",
            Page("platform", "deployment:prod:default:api", "image"),
            "set image deployment/api api=registry.example/api:missing",
            "rollout undo deployment/api",
        ),
        "node": fault(
            "A Kubernetes node loses power",
            Page("platform", "node:prod:node-2", "unreachable|heartbeat"),
            "label node node-2 power=off --overwrite",
            "label node node-2 power=on --overwrite",
        ),
        "drain": fault("A Kubernetes node is drained", None, "drain node-4", "uncordon node-4"),
        "release": fault(
            "A rollout succeeds", None, "rollout restart deployment/cart", "rollout status deployment/cart"
        ),
    }
