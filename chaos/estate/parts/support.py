"""A team whose pages go to the phone of the person on call, as in docs/alert/on-call.md."""

import time
from functools import partial
from pathlib import Path

from .. import teams
from ..cluster import CA_FILE, url
from ..company import Company, Fault, Page
from ..system import Server, run, wait_until

TEAM = "support"
SCHEDULE = "support-duty"
# The first one is on call until a handover. Each has a topic of that name on the push server.
PEOPLE = ["ann", "bob"]
# Longer than any run, so that only a handover changes who is on call.
SHIFT = "30d"
DAY_SECONDS = 24 * 3600


def start(company: Company) -> None:
    configure(company)
    broken: set[str] = set()
    server = Server(lambda _path, _body: (503, "unavailable") if broken else (200, "ok"))
    company.resource(TEAM, "ENDPOINT", "helpdesk", url=server.url)

    def page(person: str) -> Page:
        return Page(person, "helpdesk is", "503")

    def offer(on_call: str, other: str) -> None:
        """Sets the faults for the person who is on call now."""

        def hand_over() -> None:
            # The override outlasts the repair, because its end would send an open alert to the next person.
            company.cluster.cli("schedule", "override", "create", SCHEDULE, f"user:{other}", "--for", SHIFT)
            offer(other, on_call)
            broken.add("handover")

        company.faults["on-call"] = Fault(
            "The helpdesk fails, which pages the person on call",
            page(on_call),
            partial(broken.add, "on-call"),
            partial(broken.discard, "on-call"),
        )
        company.faults["handover"] = Fault(
            "The other person takes over the shift, and the helpdesk fails",
            page(other),
            hand_over,
            partial(broken.discard, "handover"),
            previous_channel=on_call,
        )

    offer(*PEOPLE)
    # A schedule whose people cannot be paged soon raises an alert.
    company.cluster.after_bootstrap += [partial(add_person, company, name) for name in PEOPLE]


def configure(company: Company) -> None:
    company.config["teams"] = [{"name": TEAM}]
    alerts = company.config["alerts"]
    alerts["receivers"].append(company.chat.push_receiver())
    schedule = {
        "name": SCHEDULE,
        "scope": f"team={TEAM}",
        "starts": time.strftime("%Y-%m-%d %H:%M", time.gmtime(time.time() - DAY_SECONDS)),
        "shift": SHIFT,
        "rotation": [f"user:{name}" for name in PEOPLE],
    }
    alerts["schedules"] = [schedule]
    company.route(SCHEDULE, f"team={TEAM}")


def add_person(company: Company, name: str) -> None:
    """Only a user who is signed in can add a contact method."""

    def as_person(*arguments: str, stdin: str = "") -> str:
        session = {"XDG_STATE_HOME": str(Path(name).resolve()), "BELLWETHER_CA_FILE": CA_FILE}
        return run(company.cluster.binary, "--server", url("n1"), *arguments, stdin=stdin, env=session)

    link = wait_until(f"an invitation for {name}", lambda: company.cluster.cli("team", "invite", TEAM, name, node="n1"))
    teams.accept(company, link)
    as_person("login", name, "--password-stdin", stdin=company.password)
    as_person("user", "contact", "set", "phone", "--via", "push", "--to", name)
