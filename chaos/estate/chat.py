"""A chat server that accepts Slack's incoming webhooks, with one channel per team, and ntfy's messages for people."""

import html
import json
import time
from dataclasses import dataclass

from .system import Json, Server, log

PUSH_PATH = "/push"


@dataclass(frozen=True)
class Message:
    at: float
    channel: str
    title: str
    text: str = ""

    def __str__(self) -> str:
        return f"{time.strftime('%T', time.localtime(self.at))} #{self.channel} {self.title}"


class Chat:
    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.server = Server(self._receive)

    def receiver(self, channel: str) -> Json:
        return {"name": channel, "slack_configs": [{"api_url": f"{self.server.url}/{channel}", "send_resolved": True}]}

    def push_receiver(self) -> Json:
        """Returns the receiver for contact methods. A person's topic counts as a channel."""
        return {"name": "push", "contacts": "only", "ntfy_configs": [{"url": self.server.url + PUSH_PATH}]}

    def _receive(self, path: str, body: bytes) -> tuple[int, str]:
        content = json.loads(body)
        if path == PUSH_PATH:
            self._record(Message(time.time(), content["topic"], content["title"], content["message"]))
            return 200, json.dumps({"id": str(len(self.messages))})
        attachment = content["attachments"][0]
        title = html.unescape(attachment["title"])
        self._record(Message(time.time(), path[1:], title, html.unescape(attachment.get("text", ""))))
        return 200, "ok"

    def _record(self, message: Message) -> None:
        self.messages.append(message)
        log(f"  {message}")
        with open("chat.log", "a") as file:
            file.write(f"{message}\n{message.text}\n\n")
