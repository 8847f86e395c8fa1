"""Writes YAML for people to read. The light demo cannot install a library for that."""

import json
import re

# Texts that need no quotes, unless YAML reads them as a boolean or as null.
PLAIN = re.compile(r"(?!(true|false|null|yes|no|on|off|y|n)$)[a-z][\w./=-]*|\d+[smhd]", re.IGNORECASE)
# With its key and indentation, a value of this length fits in 120 columns.
MAX_INLINE = 90


def inline(value: object) -> str:
    if isinstance(value, dict) and value:
        return "{ " + ", ".join(f"{inline(key)}: {inline(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return value if isinstance(value, str) and PLAIN.fullmatch(value) else json.dumps(value)


def block(value: object, indent: str) -> str:
    """Returns the text that follows a key's colon."""
    if len(inline(value)) > MAX_INLINE:
        if isinstance(value, dict):
            return "".join(f"\n{indent}{inline(key)}:{block(item, indent + '  ')}" for key, item in value.items())
        if isinstance(value, list):
            return "".join(f"\n{indent}- {block(item, indent + '  ').lstrip()}" for item in value)
    return f" {inline(value)}"


def dump(value: object) -> str:
    return block(value, "").lstrip() + "\n"
