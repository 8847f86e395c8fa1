"""Calls every tool with the official MCP client. Usage: python mcp_client.py SERVER TOKEN"""

import asyncio
import sys

import httpx2
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

ID = "service:shop"
ARGUMENTS = {
    "get_resource": {"id": ID},
    "get_logs": {"id": ID},
    "get_incident": {"id": 999},
    "get_impact": {"resource_id": ID},
    "find_causes": {"from": "2020-01-01T00:00:00Z", "to": "2020-01-01T01:00:00Z"},
    "query_metrics": {"query": "1 + 1"},
}


async def call_all(mode: str, version: str) -> None:
    headers = {"Authorization": f"Bearer {sys.argv[2]}"}
    async with httpx2.AsyncClient(headers=headers, trust_env=False) as http:
        transport = streamable_http_client(f"{sys.argv[1]}/mcp", http_client=http)
        async with Client(transport, mode=mode, read_timeout_seconds=60) as client:
            assert client.protocol_version == version, client.protocol_version
            texts = {}
            for tool in (await client.list_tools()).tools:
                assert tool.annotations.read_only_hint, tool
                result = await client.call_tool(tool.name, ARGUMENTS.get(tool.name, {}))
                text = texts[tool.name] = result.content[0].text
                is_missing = tool.name == "get_incident" and "no incident 999" in text
                assert is_missing or not result.is_error, (tool.name, text)
                assert "service:bank" not in text, (tool.name, text)
    assert ID in texts["list_resources"], texts
    assert '"2"' in texts["query_metrics"], texts


asyncio.run(call_all("auto", "2026-07-28"))
asyncio.run(call_all("legacy", "2025-11-25"))
print("ok")
