"""An nginx with the module planted_faults.c, whose workers commit a fault on request."""

import contextlib

from cluster import until
from nginx import CONFIG, LINE_MODULE, temporary_nginx
from paths import NGINX_BUILD

FAULTS_MODULE = NGINX_BUILD / "tests/system/nginx/ngx_planted_faults.so"
FAULTS_CONFIG = f"load_module {FAULTS_MODULE};" + CONFIG.replace("location /status", "location ~ ^/(over|abort) { planted_faults; } location /status")


@contextlib.contextmanager
def faulty_nginx():
    with temporary_nginx(LINE_MODULE) as nginx:
        nginx.write(FAULTS_CONFIG)
        nginx.start()
        yield nginx


def await_exit(nginx, pid=""):
    until("the master has noticed the exit", lambda: f"{pid} exited " in nginx.log())


def commit_fault(nginx, path):
    with contextlib.suppress(ConnectionError):
        nginx.get(path)
    await_exit(nginx)
