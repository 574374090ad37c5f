"""Declares sites with `hivemind site apply`."""

import json


def site(name, service, *routes, allow="any", **keys):
    return {"name": name, "service": service, "allow": allow, "routes": routes, **keys}


def route(prefix, service=None, **keys):
    return {"prefix": prefix, **({"service": service} if service else {}), **keys}


def try_apply(node, *sites, options=()):
    file = node.dir / "sites.json"
    file.write_text(json.dumps({"sites": sites}))
    return node.cli("site apply", file, *options)


def apply(node, *sites, options=()):
    """Returns the output of the command, which waits for nginx."""
    done = try_apply(node, *sites, options=options)
    assert done.returncode == 0, done
    return done.stdout


def force(node, *sites):
    return apply(node, *sites, options=["--force"])
