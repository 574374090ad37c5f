#!/usr/bin/python3
"""programs.py DIR PACKAGE..: fills DIR with links to the programs of these packages, of their dependencies and of a
minimal Debian. The tests can find no other programs, so a package that is missing from build.sh causes a failure on
every machine, not only on a minimal one."""

import os
import pathlib
import re
import subprocess
import sys

FIELDS = "${Package}\t${Priority}\t${Pre-Depends}, ${Depends}\t${Provides}\t${db:Status-Status}\n"


def names(field):
    """The packages of a dependency field: a list for each, with its alternatives."""
    return [re.findall(r"(?:^|\|)\s*([a-z0-9][a-z0-9+.-]*)", part) for part in field.split(",")]


def closure(wanted):
    """The installed packages among those wanted, and all that they need."""
    needs, providers, found = {}, {}, set()
    table = subprocess.run(["dpkg-query", "-W", "-f", FIELDS], stdout=subprocess.PIPE, text=True, check=True).stdout
    for line in table.splitlines():
        package, priority, depends, provides, status = line.split("\t")
        if status != "installed":
            continue
        needs[package] = names(depends)
        for name, in filter(None, [package and [package], *names(provides)]):
            providers.setdefault(name, []).append(package)
        if priority == "required":
            wanted = [*wanted, package]
    wanted = [*wanted, "apt"]
    while wanted:
        package = wanted.pop()
        if package not in found and package in needs:
            found.add(package)
            for alternatives in needs[package]:
                wanted += next((providers[name][:1] for name in alternatives if name in providers), [])
    return found


def main(directory, packages):
    listed = subprocess.run(["dpkg-query", "-L", *sorted(closure(packages))], stdout=subprocess.PIPE, text=True, check=True)
    programs = {path for path in listed.stdout.splitlines() if re.fullmatch(r"(/usr)?/s?bin/[^/]+", path)}
    files = {os.path.realpath(path) for path in programs}
    for place in ("/usr/bin", "/usr/sbin"):  # names such as awk and cc, which belong to no package
        programs |= {entry.path for entry in os.scandir(place) if entry.is_symlink()
                     and os.readlink(entry.path).startswith("/etc/alternatives/") and os.path.realpath(entry.path) in files}
    directory.mkdir(parents=True, exist_ok=True)
    for old in directory.iterdir():
        old.unlink()
    for path in sorted(programs):
        link = directory / os.path.basename(path)
        if not link.is_symlink():
            link.symlink_to(path)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), sys.argv[2:])
