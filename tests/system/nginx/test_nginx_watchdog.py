"""The watchdog of nginx's node process. The timeout is a minute, so the scenarios run
concurrently, each in a separate nginx."""

import contextlib
import os
import signal
import tempfile
import time

import pytest

from cluster import until
from nginx import LINE_MODULE, Nginx, alive, node_pid, process_stat

pytestmark = [pytest.mark.full, pytest.mark.plain, pytest.mark.needs("nginx_module")]

ALERT = "has made no progress"


def send_signal(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def start_nginx(stack):
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="hm-nginx-"))
    os.chmod(directory, 0o755)
    nginx = Nginx(directory, LINE_MODULE)
    nginx.start()
    stack.callback(nginx.stop)
    until("the node responds", nginx.echo)
    return nginx


@pytest.mark.slow
def test_only_hung_nodes_are_restarted():
    with contextlib.ExitStack() as stack:
        idle, paused = start_nginx(stack), start_nginx(stack)
        hung, reloaded = start_nginx(stack), start_nginx(stack)
        nodes = {nginx: node_pid(nginx) for nginx in (idle, paused, hung, reloaded)}
        stopped = [*paused.masters, nodes[paused], nodes[hung], nodes[reloaded]]
        stack.callback(send_signal, stopped, signal.SIGCONT)
        send_signal(stopped, signal.SIGSTOP)
        stopped_at = time.monotonic()
        send_signal(reloaded.masters, signal.SIGHUP)  # the new node waits for the locks of the hung node

        for nginx in hung, reloaded:
            until("the hung node is killed", lambda pid=nodes[nginx]: not alive(pid), 90)
            assert time.monotonic() - stopped_at > 50
            until("a new node responds", nginx.echo)
            assert nginx.log().count(ALERT) == 1, nginx.log()

        # The master resumes first, and checks the node before the node can report progress.
        send_signal(paused.masters, signal.SIGCONT)
        until("the master waits again", lambda: process_stat(paused.masters[0])[0] == "S")
        send_signal([nodes[paused]], signal.SIGCONT)
        for nginx in idle, paused:
            until("the node responds", nginx.echo)
            assert node_pid(nginx) == nodes[nginx] and ALERT not in nginx.log(), nginx.log()
