"""Checks that testing any one crate reuses the dependencies of `cargo build`. With --write, regenerates Cargo.toml."""

import argparse
import json
import os
import re
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path
from typing import NamedTuple

MANIFEST = Path(__file__).resolve().with_name("Cargo.toml")
MARKER = "# `make fix` generates the rest of this file.\n"
PACKAGE_LINE = re.compile(r"(?P<name>\S+) v(?P<version>\S+)(?P<remarks>.*) features=(?P<features>\S*)")
# `cargo tree` indents each level by this many characters.
INDENT = 4


class Unit(NamedTuple):
    """A package, compiled either for programs, or for build scripts and macros. Each has its own features."""

    name: str
    version: str
    is_for_build: bool


Features = dict[Unit, frozenset[str]]


def cargo(*arguments: str) -> str:
    return subprocess.check_output(["cargo", *arguments], cwd=MANIFEST.parents[2], text=True)


@cache
def host() -> str:
    return subprocess.check_output(["rustc", "--print", "host-tuple"], text=True).strip()


def resolve(*selection: str) -> Features:
    """Returns the features that cargo enables for a selection of crates."""
    # Without --target, the tree merges the two units of a package if they have the same features.
    options = ["--quiet", "--color=never", "--charset=ascii", f"--target={host()}", "--format={p} features={f}"]
    resolved: Features = {}
    is_for_build_at = {0: False}
    for line in cargo("tree", *options, *selection).splitlines():
        text = line.lstrip("|`- ")
        depth = (len(line) - len(text)) // INDENT
        if package := PACKAGE_LINE.match(text):
            is_for_build = is_for_build_at[depth] or "(proc-macro)" in package["remarks"]
            unit = Unit(package["name"], package["version"], is_for_build)
            resolved[unit] = frozenset(package["features"].split(",")) - {""}
            is_for_build_at[depth + 1] = is_for_build
        elif text:
            is_for_build_at[depth + 1] = text == "[build-dependencies]"
    return resolved


def differences(wanted: Features) -> dict[Unit, str]:
    """Returns the units of `cargo build` that get other features somewhere, each with one such command."""
    metadata = json.loads(cargo("metadata", "--no-deps", "--format-version=1"))
    crates = [package["name"] for package in metadata["packages"]]
    built = resolve("--edges=no-dev")
    commands = {"cargo build": built}
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        commands.update(pool.map(lambda crate: (f"cargo test -p {crate}", resolve("-p", crate)), crates))
    found: dict[Unit, str] = {}
    for command, resolved in commands.items():
        for unit, features in resolved.items():
            # The node is the one crate whose features the user selects.
            if unit not in built or unit.name == "bellwether-node":
                continue
            if features != wanted[unit]:
                found[unit] = command
            # Macros share a package with programs if the features match. Otherwise cargo compiles it for them with
            # another LTO setting, so the programs' unit must be in every build or in none.
            for_programs = unit._replace(is_for_build=False)
            if wanted.get(for_programs) == wanted[unit] and for_programs not in resolved:
                found[for_programs] = command
    return found


def requirement(version: str) -> str:
    """Returns the widest compatible requirement, so that `cargo update` does not outdate the manifest."""
    release = version.partition("+")[0]
    if "-" in release or release.startswith("0.0."):
        return release
    major, minor, _ = release.split(".")
    return f"0.{minor}" if major == "0" else major


def write_manifest(units: Features) -> None:
    versions = Counter(name for name, _ in {(unit.name, unit.version) for unit in units})
    text = MANIFEST.read_text().partition(MARKER)[0] + MARKER
    for table, is_for_build in [("dependencies", False), ("build-dependencies", True)]:
        text += f"\n[{table}]\n"
        for unit in sorted(unit for unit in units if unit.is_for_build == is_for_build):
            version = requirement(unit.version)
            fields = f'version = "{version}", default-features = false, features = {json.dumps(sorted(units[unit]))}'
            if versions[unit.name] == 1:
                text += f"{unit.name} = {{ {fields} }}\n"
            else:
                text += f'{unit.name}-{version.replace(".", "-")} = {{ package = "{unit.name}", {fields} }}\n'
    MANIFEST.write_text(text)


def resolve_workspace() -> Features:
    return resolve("--workspace", "--features=bellwether-node/full")


def generate() -> dict[Unit, str]:
    """Rewrites the manifest, and returns the differences that it cannot remove."""
    listed: Features = {}
    write_manifest(listed)
    wanted = resolve_workspace()
    # A feature may add a package to the build, which may differ in turn.
    while True:
        found = differences(wanted)
        new = [unit for unit in found if unit not in listed and not unit.name.startswith("bellwether-")]
        if not new:
            return found
        listed.update({unit: wanted[unit] for unit in new})
        write_manifest(listed)
        wanted = resolve_workspace()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    found = generate() if parser.parse_args().write else differences(resolve_workspace())
    for unit, command in sorted(found.items()):
        print(f"`{command}` compiles its own copy of {unit.name} {unit.version}", file=sys.stderr)
    if found:
        sys.exit("Give every crate the dev-dependency `workspace-hack` and no feature for tests, then run `make fix`.")


if __name__ == "__main__":
    main()
