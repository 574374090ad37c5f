"""Nodes that cannot load the consul module report it, and grant no lock."""

from cluster import Cluster, free_ports, hivemind, main, until
from test_http import ADMIN, TOKENS, Api


def hide_module(cluster):
    """Returns the setting that replaces the module with a file that cannot be loaded."""
    (cluster.dir / "consul.so").write_text("not a module")
    return f"modules: [{cluster.dir}/consul.so]\n"


def test_the_setting_requires_the_module():
    with Cluster() as cluster:
        ports = free_ports(2)
        node = cluster.add("n1", ports[0], "control, http", "control: {bootstrap: true}\n" + hide_module(cluster) +
                           f"http: {{listen: '127.0.0.1:{ports[1]}', consul: yes}}\n")
        result = hivemind("run", "--config", node.file)
        assert result.returncode != 0 and "cannot enable http.consul" in result.stderr, result


def test_sessions_require_the_module_on_the_leader():
    """A leader without the module would never expire a session."""
    with Cluster() as cluster:
        ports, tokens = free_ports(3), cluster.dir / "tokens"
        tokens.touch(0o600)
        tokens.write_text(TOKENS)
        cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n" + hide_module(cluster)).start()
        host = cluster.add("h1", ports[1], "host, http", f"join: [127.0.0.1:{ports[0]}]\n"
                           f"http: {{listen: '127.0.0.1:{ports[2]}', consul: yes, tokens: {tokens}}}\n").start()
        until("the host is ready", host.is_healthy)
        status, error = Api(ports[2], ADMIN).refusal("PUT", "/v1/session/create")
        assert status == 500 and "has not loaded module consul" in error, (status, error)


if __name__ == "__main__":
    main()
