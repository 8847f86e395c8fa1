"""Splits chat messages into the alerts that they list, as written by the default template."""

import re
from dataclasses import dataclass

from ..chat import Message

TITLE = re.compile(r"\[(FIRING|RESOLVED)(?::1)?\] (.+)")
UNCONFIRMED = re.compile(r"\[unconfirmed, seen by (\w+) without a quorum\] (?:the alert for )?")


@dataclass(frozen=True)
class Notice:
    """One alert in one message."""

    message: Message
    is_firing: bool
    summary: str
    labels: str
    # The node that sent it without a quorum.
    unconfirmed_by: str

    @property
    def subject(self) -> str:
        """The summary as in a title, but without the reason, which may mention other resources."""
        return f"[{'FIRING' if self.is_firing else 'RESOLVED'}] {self.summary.split(': ')[0]}"

    @property
    def own_alert(self) -> str:
        """The name of an alert about the monitor, without its prefix."""
        found = re.search(r"alertname=Bellwether(\w+)", self.labels)
        return found[1] if found else ""

    @property
    def key(self) -> str:
        """The identity of the alert. The summary of a resource starts with its name."""
        name = self.labels if "alertname=" in self.labels else self.summary.split()[0]
        return f"{self.message.channel} {self.unconfirmed_by} {name}"

    def __str__(self) -> str:
        return str(self.message) if self.summary in self.message.title else f"{self.message} ({self.summary})"


def split(message: Message) -> list[Notice]:
    text = message.text.removeprefix("This may be a repeat.\n")
    # The summary of a single alert is only in the title.
    if (title := TITLE.fullmatch(message.title)) and text.startswith("  "):
        text = f"{title[1].capitalize()}:\n- {title[2]}\n{text}"
    firing = re.split(r"(?m)^(?:Resolved|Removed):$", text)[0]
    notices = []
    for item in re.finditer(r"(?m)^- (.+)((?:\n  .*)*)", text):
        sender = UNCONFIRMED.match(item[1])
        labels = "".join(re.findall("Labels: (.*)", item[2]))
        summary = UNCONFIRMED.sub("", item[1])
        notices.append(Notice(message, item.start() < len(firing), summary, labels, sender[1] if sender else ""))
    # A message in another format must not escape the verdict.
    return notices or [Notice(message, True, f"unreadable: {message.title}", "", "")]


def read(messages: list[Message]) -> list[Notice]:
    """Leaves out the alerts that a message lists again only because another one in their group has changed."""
    firing: dict[str, bool] = {}
    notices = []
    for message in messages:
        listed = split(message)
        notices += [notice for notice in listed if not (notice.is_firing and firing.get(notice.key))] or listed
        firing |= {notice.key: notice.is_firing for notice in listed}
    return notices
