"""Starts a node that serves Consul's API."""

from api_client import Api
from api_node import ADMIN, TOKENS, start_node


def start(cluster, tokens=False, **more):
    """Starts a node, and returns (node, Api). With `tokens`, the Api sends the admin token."""
    text = ", consul: yes"
    if tokens:
        file = cluster.dir / "tokens"
        file.write_text(TOKENS)
        file.chmod(0o600)
        text += f", tokens: {file}"
    node, port = start_node(cluster, http_text=text, **more)
    return node, Api(port, ADMIN if tokens else None)
