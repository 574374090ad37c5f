"""Runs common `hivemind` commands on a test machine (machine.py)."""

import json


def read(host, command):
    """Returns the parsed JSON output of `hivemind COMMAND`."""
    return json.loads(host.run(f"hivemind {command} --format json").stdout)


def new_token(host, options=""):
    return host.run(f"hivemind token create {options}").stdout.strip()


def votes(host):
    """Returns the number of voters that `hivemind control status` lists."""
    return host.run("hivemind control status", check=False).stdout.count(" yes ")


def is_healthy(host):
    return host.run("hivemind status", check=False).returncode == 0
