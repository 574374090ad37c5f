"""The situations that `./build.sh compare` runs. Each function gets a running deployment with clients, and its docstring appears
in the table. A situation must stay clear of the product's timers, so that a delay of a second changes no cell."""

import dataclasses
import typing

from compare_application import Mode
from compare_clients import SERVICE
from compare_cluster import APPLICATION_PORT, NGINX_ADDRESS, NGINX_NODE_PORT, NODE_PORT


@dataclasses.dataclass
class Situation:
    play: typing.Callable
    instances: int
    seconds: int = 70  # how long the clients and the webhook are observed; `service_errors` can take 50 seconds
    control_settings: str = ""
    split: str = ""  # the shares before the situation begins
    is_upgrade: bool = False  # the daemons start with the previous release
    random_columns: tuple = ()  # chance decides these cells, so the table omits them
    has_random_times: bool = False  # the cells omit their times


SITUATIONS = {}  # by the name of the row, such as power-loss/2


def situation(*instance_counts, **settings):
    """Adds a row for each number of instances."""
    def register(play):
        for instances in instance_counts:
            SITUATIONS[f"{play.__name__.replace('_', '-')}/{instances}"] = Situation(play, instances, **settings)
        return play
    return register


# ---- deployments and restarts ----

@situation(2)
def rolling_deployment(deployment):
    """Each instance in turn is drained, finishes its requests, restarts, and is undrained."""
    for start, host in (0, deployment.h1), (12, deployment.h2):
        deployment.wait_until(start)
        host.run("drain", SERVICE, APPLICATION_PORT)
        deployment.finish_slow_requests()
        deployment.wait_until(start + 3)
        host.stop_application()
        deployment.wait_until(start + 5)
        host.start_application()
        host.run("undrain", SERVICE, APPLICATION_PORT, "--wait-healthy")


@situation(1)
def blue_green_deployment(deployment):
    """A new version starts on another port. The old version is drained, and is withdrawn and stopped after 12 s."""
    deployment.h1.start_application(APPLICATION_PORT + 1)
    deployment.h1.announce(APPLICATION_PORT + 1)
    deployment.h1.run("drain", SERVICE, APPLICATION_PORT)
    deployment.finish_slow_requests()
    deployment.wait_until(12)
    deployment.h1.run("withdraw", SERVICE, APPLICATION_PORT)
    deployment.h1.stop_application()


@situation(1, 2)
def restart(deployment):
    """The application on h1 restarts without a drain, which takes 3 s."""
    deployment.h1.stop_application()
    deployment.wait_until(3)
    deployment.h1.start_application()


@situation(2)
def nginx_reload(deployment):
    """nginx is reloaded."""
    deployment.reload_nginx()


# ---- faults of the application ----

@situation(1, 2)
def crash(deployment):
    """The application on h1 exits."""
    deployment.h1.stop_application()


@situation(2, random_columns=("POST",))
def hang(deployment):
    """The application on h1 answers no new request, and no health check. A POST request fails if it arrives before the check fails."""
    deployment.h1.set_mode(Mode.HANGS)


@situation(1)
def error_pages(deployment):
    """The application responds with status 503, but passes its health check."""
    deployment.h1.set_mode(Mode.PAGES_FAIL)


@situation(1, 2)
def failing_check(deployment):
    """The application on h1 works, but fails its health check."""
    deployment.h1.set_mode(Mode.CHECK_FAILS)


# ---- services without instances ----

@situation(0)
def never_deployed(_):
    """The site is declared and has visitors, but its service was never deployed."""


@situation(1, 2)
def withdrawal(deployment):
    """The instance on h1 is withdrawn, and keeps running."""
    deployment.h1.run("withdraw", SERVICE, APPLICATION_PORT)


@situation(1)
def retirement(deployment):
    """The only instance is withdrawn and stopped, and the service is dismissed with `forget`."""
    deployment.h1.run("withdraw", SERVICE, APPLICATION_PORT)
    deployment.h1.stop_application()
    deployment.control.run("forget", SERVICE)


@situation(1, 2)
def drain(deployment):
    """h1 is drained, and its application finishes its requests and stops after 12 s."""
    deployment.h1.run("drain")
    deployment.finish_slow_requests()
    deployment.wait_until(12)
    deployment.h1.stop_application()


# ---- pauses ----

def pause_machines(deployment, machines, seconds):
    for machine in machines:
        machine.pause()
    deployment.wait_until(seconds)
    for machine in machines:
        machine.resume()


@situation(1, 2)
def short_pause(deployment):
    """h1 pauses for 8 s, which is too short for its removal."""
    pause_machines(deployment, [deployment.h1], 8)


@situation(1, 2)
def long_pause(deployment):
    """h1 pauses for 22 s, and is removed meanwhile."""
    pause_machines(deployment, [deployment.h1], 22)


@situation(2, control_settings="unresponsive_grace: 30s")
def pause_within_grace(deployment):
    """h1 pauses for 15 s, with `unresponsive_grace: 30s`."""
    pause_machines(deployment, [deployment.h1], 15)


@situation(2, random_columns=("DNS", "Sticky session", "Slow GET"))
def pause_of_both_hosts(deployment):
    """Both hosts pause for 8 s. Their marks begin and end in a random order."""
    pause_machines(deployment, deployment.hosts, 8)


# ---- power losses and reboots ----

@situation(1, 2)
def power_loss(deployment):
    """h1 loses power."""
    deployment.h1.power_off()


@situation(2)
def control_power_loss(deployment):
    """The only control node loses power."""
    deployment.control.power_off()


def boot_host(deployment, second):
    """h1 returns at this second. It rejects no probe while it boots, because that would cause its removal."""
    deployment.h1.boot()
    deployment.h1.start_application()
    deployment.wait_until(second)
    deployment.h1.connect()


@situation(1, 2)
def fast_reboot(deployment):
    """h1 is reset, and is back after 5 s without its connections."""
    deployment.h1.power_off()
    boot_host(deployment, 5)


@situation(2)
def planned_reboot(deployment):
    """h1 shuts down as under systemd, and is back after 20 s."""
    deployment.h1.shut_down()
    deployment.wait_until(17)
    boot_host(deployment, 20)


# ---- the network ----

@situation(1, 2, has_random_times=True)
def firewall(deployment):
    """A firewall drops all packets between nginx and h1. Both still reach the other nodes, and nginx is an observer of h1."""
    deployment.h1.drop_packets(f"ip saddr {NGINX_ADDRESS}", f"ip daddr {NGINX_ADDRESS}")
    deployment.wait_until(10)
    deployment.require_broken_link(deployment.h1)


@situation(1)
def blocked_port(deployment):
    """A firewall drops the packets between nginx and the application's port."""
    deployment.h1.drop_packets(f"ip saddr {NGINX_ADDRESS} tcp dport {APPLICATION_PORT}",
                               f"ip daddr {NGINX_ADDRESS} tcp sport {APPLICATION_PORT}")


@situation(2)
def network_split(deployment):
    """The network splits, with nginx and h1 on one side. The DNS client and the webhook are on the other side."""
    minority = f"{{ {NGINX_ADDRESS}, {deployment.h1.address} }}"
    for machine in deployment.control, deployment.h2:
        machine.drop_packets(f"ip saddr {minority}", f"ip daddr {minority}")
    # The DNS client and the webhook share the address of nginx.
    node_ports = f"th dport {{ {NODE_PORT}, {NGINX_NODE_PORT} }}"
    deployment.dns.drop_packets(f"ip saddr {minority} {node_ports}", f"ip daddr {minority} {node_ports}")


# ---- traffic splits: h1 runs v1, and h2 runs v2 ----

@situation(2, split="v1=100 v2=0")
def split_switch(deployment):
    """The traffic split changes from v1=100 to v2=100."""
    deployment.control.run("split", SERVICE, "v1=0", "v2=100")


@situation(1, split="v1=100")
def split_restart(deployment):
    """The application restarts within 3 s, while the split v1=100 remains from a deployment."""
    restart(deployment)


@situation(2, split="v1=50 v2=50")
def split_canary_errors(deployment):
    """With the split v1=50 v2=50, v2 responds with status 503, but passes its health check."""
    deployment.h2.set_mode(Mode.PAGES_FAIL)


# ---- the daemon ----

@situation(1, 2)
def daemon_crash(deployment):
    """The daemon on h1 is killed, and is started again after 2 s."""
    deployment.h1.node.kill()
    deployment.wait_until(2)
    deployment.h1.start_daemon()


@situation(1, 2, is_upgrade=True)
def daemon_upgrade(deployment):
    """Each daemon in turn is upgraded from the previous release. For the previous release itself, this is a restart."""
    for machine in deployment.machines:
        machine.upgrade_daemon()


@situation(1, is_upgrade=True)
def upgrade_with_failing_check(deployment):
    """The application works, but fails its health check. After 12 s, the daemons are upgraded."""
    deployment.h1.set_mode(Mode.CHECK_FAILS)
    deployment.wait_until(12)
    daemon_upgrade(deployment)
