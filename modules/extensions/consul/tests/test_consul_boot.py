"""Tests what a boot of the machine does to the sessions of the Consul-compatible API."""

import contextlib
import uuid

import pytest

import namespaces
from cluster import Cluster, until
from consul_node import start


@pytest.mark.namespaces("mount")
def test_only_a_boot_ends_the_sessions_without_a_ttl():
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        node, api = start(cluster, tokens=True)

        def create_session(**settings):
            status, _, response = api.send("PUT", "/v1/session/create", settings)
            assert status == 200, response
            return response["ID"]

        def list_sessions():
            return {session["ID"] for session in api.get("/v1/session/list")}

        def acquire(key, session):
            return api.send("PUT", f"/v1/kv/{key}?acquire={session}", {})[2]

        def restart():
            """Returns a new session. Its creation waits until the node has dealt with the old sessions."""
            node.stop()
            until("the node is ready", node.start().is_healthy)
            return create_session()

        holder, delayed = create_session(LockDelay="0s"), create_session(LockDelay="60s")
        lasting = {create_session(TTL="1h"), create_session(Checks=[])}
        assert acquire("job", holder) is True and acquire("delayed", delayed) is True
        assert acquire("job", restart()) is False

        boot_id = namespaces.override_file(stack, cluster.dir, "/proc/sys/kernel/random/boot_id", f"{uuid.uuid4()}\n")
        new = restart()
        until("the sessions of the previous boot have ended", lambda: list_sessions() == {new, *lasting})
        assert acquire("job", new) is True and acquire("delayed", new) is False

        # After a rollback, a release that does not update the boot file has run since the boot.
        boot_file, = node.data.rglob("*consul_boot")
        outdated = boot_file.read_bytes()
        restart()
        node.stop()
        boot_file.write_bytes(outdated)
        boot_id.write_text(f"{uuid.uuid4()}\n")
        until("the node is ready", node.start().is_healthy)
        expiring = create_session(TTL="1s")
        until("the leader has examined the sessions", lambda: expiring not in list_sessions())
        assert new in list_sessions()
