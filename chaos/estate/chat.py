"""A chat server that accepts Slack's incoming webhooks, with one channel per team."""

import html
import json
import time
from dataclasses import dataclass

from .system import Json, Server, log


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

    def _receive(self, path: str, body: bytes) -> tuple[int, str]:
        content = json.loads(body)["attachments"][0]
        message = Message(
            time.time(), path[1:], html.unescape(content["title"]), html.unescape(content.get("text", ""))
        )
        self.messages.append(message)
        log(f"  {message}")
        with open("chat.log", "a") as file:
            file.write(f"{message}\n{message.text}\n\n")
        return 200, "ok"
