"""A cluster of one node (one_node.c), and an nginx that joins the cluster."""

import contextlib
import subprocess
import sys

import namespaces
from cluster import write_token
from nginx import CONFIG, expect, free_ports, temporary_nginx, until
from paths import BUILD, NGINX_MODULE

ONE_NODE = BUILD / "tests/system/nginx/one_node"
NODE_USER = "hivemind-nginx"


class Cluster:
    def __init__(self, directory, port):
        self.file = directory / "one_node.log"
        with self.file.open("w") as log:
            self.process = subprocess.Popen([ONE_NODE, directory / "key", directory / "root.key", str(port)], text=True,
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        expect(self.process.stdout.readline(), "ready\n")

    def log(self):
        return self.file.read_text()

    def publish(self, config):
        self.process.stdin.write(config + "\n")
        self.process.stdin.flush()

    def kill(self):
        self.process.kill()
        self.process.wait()


def mount_private_run():
    """Hides the other nodes of this machine, and adds the user that the module's package would create.
    Each call mounts an empty /run over the previous one."""
    subprocess.run(["sh", "-ec", f"""
        mount -t tmpfs none /run
        sed /^{NODE_USER}:/d /etc/passwd >/run/passwd
        echo {NODE_USER}:x:9611:9611::/:/bin/false >>/run/passwd
        mount --bind /run/passwd /etc/passwd"""], check=True)


@contextlib.contextmanager
def isolated_nginx():
    """Yields an nginx that is not started yet, with a private /run if possible."""
    if namespaces.is_inside("mount"):
        mount_private_run()
    with temporary_nginx(NGINX_MODULE) as nginx:
        (nginx.dir / "error.log").touch()  # a skipped test starts no nginx
        yield nginx


@contextlib.contextmanager
def running_cluster(backend_port):
    """Yields (nginx, cluster) when nginx routes the service `web` and the site shop.example to the backend."""
    with isolated_nginx() as nginx:
        # Some tests start the node with an empty state directory, and so with a new key under the same name.
        write_token(nginx.dir / "nginx.token", nginx.dir / "root.key", "--roles", "nginx", "--ephemeral")
        port, = free_ports(1)
        nginx.values["join"] = f"localhost:{port}"
        nginx.write(CONFIG)
        cluster = Cluster(nginx.dir, port)
        try:
            cluster.publish(f"web {backend_port} shop.example")
            nginx.start()
            until("nginx routes the service", lambda: nginx.get("/app") == (200, str(backend_port)))
            until("nginx routes the site", lambda: nginx.get("/", "shop.example")[0] == 200)
            yield nginx, cluster
        finally:
            print(cluster.log()[-3000:], file=sys.stderr)
            cluster.kill()
