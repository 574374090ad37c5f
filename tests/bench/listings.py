"""Measures the listings of a large cluster on real nodes: one control node with the HTTP API, and one plain host.

The other members are phantoms (tests/system/phantoms.py) with 17 instances each, ten of which fail their health check.
During all measurements except that of the idle alert unit, the leader commits 200 changes per second,
so no response comes from a cache. Each time is the
longest of three requests, and each listing is checked for completeness. The CPU time is that of the command and the nodes,
and is meaningful even on a busy machine.

`doctor` tests the connection to three other members, and waits 1.5 s for a silent member such as a phantom. Its goal is for a cluster
whose members respond, so the last part adds two control nodes and a host, which `doctor` then tests instead of phantoms.

The web UI is open when a running browser has painted the headline, the services and the machines.
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import selectors
import socket
import statistics
import subprocess
import time

from browser import Browser
from cluster import ENVIRONMENT, HIVEMIND, free_ports, until
from figures import TURN_GOAL_MS, Figures
from phantoms import LOAD_S, PhantomCluster
from processes import process_cpu_seconds

SERVICES = 17
FAILING = 10
CHANGES_PER_SECOND = 200
RUNS = 3
GOAL_S = 2
DOCTOR_GOAL_S = 0.5
PAGE_GOAL_S = 1
MEMORY_GOAL_MIB = 256
WATCHERS = 5000
PAGE_WATCH_S = 20
ALERT_GOAL_PERCENT = 1


def cpu_seconds(node):
    return process_cpu_seconds(node.process.pid)


def peak_mib(node):
    return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) / 1024


def wait_until_idle(browser):
    """A browser stays busy for seconds after its start, and starts a spare process after each page."""
    def read_cpu_seconds():
        return sum(process["cpuTime"] for process in browser.call_browser("SystemInfo.getProcessInfo")["processInfo"])

    def is_idle():
        before = read_cpu_seconds()
        time.sleep(0.5)
        return read_cpu_seconds() - before < 0.05

    until("the browser is idle", is_idle)


class Bench:
    def __init__(self, cluster, hosts):
        self.cluster, self.hosts, self.instances = cluster, hosts, hosts * SERVICES
        self.figures = Figures("There is one control node, with `consul: yes`; the last part has three. The hosts are phantoms, which send nothing.")
        self.port, = free_ports(1)
        self.control = cluster.found("control, http", text=f"http: {{listen: '127.0.0.1:{self.port}', consul: yes}}\n")
        cluster.load(hosts, SERVICES, FAILING)
        self.host = cluster.admit("h1", "host")
        cluster.set_change_rate(CHANGES_PER_SECOND)

    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200, (path, response.status, body[:300])
            return body

    def cpu_seconds(self):
        return sum(map(cpu_seconds, self.cluster.nodes.values())) + sum(os.times()[2:4])

    def measure(self, name, request, is_complete, goal=GOAL_S, prepare=lambda: None):
        seconds, cpu = [], []
        for _ in range(RUNS):
            prepare()
            start, cpu_before = time.monotonic(), self.cpu_seconds()
            result = request()
            seconds.append(time.monotonic() - start)
            cpu.append(self.cpu_seconds() - cpu_before)
            assert is_complete(result), f"{name} is incomplete"
        self.figures.add(name, max(seconds), "s", goal)
        self.figures.add(f"{name}, CPU", statistics.median(cpu), "s")

    def measure_commands(self):
        for place, node in ("control node", self.control), ("host", self.host):
            self.measure(f"members --all, {place}", lambda: node.cli("members", "--all"),
                         lambda done: done.stdout.count("phantom-") == self.hosts)
            self.measure(f"services, {place}", lambda: node.cli("services"),
                         lambda done: done.stdout.count("phantom-") == self.instances)
            self.measure(f"services --format json, {place}", lambda: node.cli("services", "--format", "json"),
                         lambda done: len(json.loads(done.stdout)) == self.instances)
        self.time_doctor("doctor beside silent members", self.control, None)

    def time_doctor(self, name, node, goal):
        self.measure(name, lambda: node.cli("doctor"),
                     lambda done: f"{FAILING} of {self.hosts} instances unhealthy" in done.stdout, goal)

    def measure_doctor(self):
        self.cluster.set_change_rate(0)
        for name in "c2", "c3":
            self.cluster.admit(name, "control")
        until("there are three voters", lambda: self.control.cli("members", "--all").stdout.count("voter") == 3, LOAD_S)
        host = self.cluster.admit("h2", "host")  # no phantom tells h1 of the new control nodes
        self.cluster.set_change_rate(CHANGES_PER_SECOND)
        self.control.facts()  # waits for the reload
        self.time_doctor("doctor, control node", self.control, DOCTOR_GOAL_S)
        self.time_doctor("doctor, host", host, DOCTOR_GOAL_S)

    def measure_paths(self):
        service_count = 1 + (SERVICES - 1) * -(-self.hosts // 20)
        self.measure("/metrics", lambda: self.get("/metrics"),
                     lambda body: b'hivemind_instances{state="healthy"} %d\n' % (self.instances - FAILING) in body)
        self.measure("/members", lambda: self.get("/members"), lambda body: len(json.loads(body)["members"]) == self.hosts + 2)
        self.measure("/problems", lambda: self.get("/problems"), lambda body: b"%d of %d" % (FAILING, self.hosts) in body)
        for path, count in (("/services", self.instances), ("/sd/prometheus", self.instances),
                            ("/v1/catalog/services", service_count), ("/v1/catalog/nodes", self.hosts + 2),
                            ("/v1/health/service/web?passing", self.hosts - FAILING), ("/v1/health/service/s1-1", 20),
                            ("/v1/catalog/service/web", self.hosts)):
            self.measure(path, lambda: self.get(path), lambda body: len(json.loads(body)) == count)
        # These two also wait one second for the output of the failing checks, which a phantom never sends.
        for path, count in ("/v1/health/service/web", self.hosts), ("/v1/health/state/any", self.instances):
            self.measure(path, lambda: self.get(path), lambda body: len(json.loads(body)) == count)

    def measure_concurrent_clients(self):
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            self.measure("20 clients of /sd/prometheus", lambda: list(pool.map(self.get, ["/sd/prometheus"] * 20)),
                         lambda bodies: all(body.count(b'"targets"') == self.instances for body in bodies), None)
            self.measure("8 commands `services` on a host", lambda: list(pool.map(self.host.cli, ["services"] * 8)),
                         lambda runs: all(done.stdout.count("phantom-") == self.instances for done in runs), None)

    def send_request(self, path):
        client = socket.create_connection(("127.0.0.1", self.port))
        client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        return client

    def measure_slow_clients(self):
        """Each client requests a separate listing, and reads only the first byte."""
        with contextlib.ExitStack() as stack:
            for _ in range(10):
                assert stack.enter_context(self.send_request("/services")).recv(1) == b"H"
            self.measure("/services/s1-1 beside 10 stalled clients", lambda: self.get("/services/s1-1"),
                         lambda body: len(json.loads(body)) == 20)

    def measure_watchers(self):
        """Blocking queries for different services of 20 instances, which return at each change and start again."""
        paths = [f"/v1/health/service/s{i // 16 % (self.hosts // 20)}-{i % 16 + 1}?wait=60s&index=" for i in range(WATCHERS)]
        index = int(time.time() * 1000)
        responses, buffers = 0, {}
        with selectors.DefaultSelector() as selector:
            for path in paths:
                selector.register(self.send_request(f"{path}{index}"), selectors.EVENT_READ, path)
            start, cpu_before = time.monotonic(), cpu_seconds(self.control)
            while time.monotonic() < start + 10:
                for key, _ in selector.select(1):
                    data = buffers[key.fd] = buffers.get(key.fd, b"") + key.fileobj.recv(1 << 20)
                    if data.endswith((b"]\n", b"}\n")):
                        assert data.startswith(b"HTTP/1.1 200"), data[:400]
                        index = re.search(rb"X-Consul-Index: (\d+)", buffers.pop(key.fd))[1].decode()
                        key.fileobj.sendall(f"GET {key.data}{index} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
                        responses += 1
            seconds, cpu = time.monotonic() - start, cpu_seconds(self.control) - cpu_before
            for key in selector.get_map().values():
                key.fileobj.close()
        self.figures.add(f"{WATCHERS} blocking queries, responses", responses / seconds, "1/s")
        self.figures.add(f"{WATCHERS} blocking queries, CPU of the node", 100 * cpu / seconds, "%")

    def measure_page(self, screenshot):
        browser = Browser()
        try:
            def leave_page():
                browser.open("about:blank")
                wait_until_idle(browser)

            def open_page(path, condition):
                browser.navigate(f"http://127.0.0.1:{self.port}{path}")
                browser.until(condition)
                return browser.run("new Promise(resume => requestAnimationFrame(() => setTimeout(resume, 0, true)))")

            def read_metric(name):
                return next(one["value"] for one in browser.call("Performance.getMetrics")["metrics"] if one["name"] == name)

            first_picture = f"""$('problems').textContent.includes('{FAILING} of {self.hosts} instances unhealthy')
                && $('services-list').textContent.includes('of {self.hosts:,}') && $('members-count').textContent == '{self.hosts + 2:,}'"""
            self.measure("browser opens an empty page", lambda: open_page("/livez", "true"), bool, None, leave_page)
            self.measure("web UI opens", lambda: open_page("/", first_picture), bool, PAGE_GOAL_S, leave_page)
            browser.call("Performance.enable", timeDomain="threadTicks")
            browser.until("$('link').innerText == 'live' && events.size > 4000")
            browser.requests.clear()
            start, script_before, cpu_before = time.monotonic(), read_metric("TaskDuration"), cpu_seconds(self.control)
            while time.monotonic() < start + PAGE_WATCH_S:
                browser.read(1)
            self.figures.add("web UI, CPU of the page", 100 * (read_metric("TaskDuration") - script_before) / PAGE_WATCH_S, "%")
            self.figures.add("web UI, CPU of the node", 100 * (cpu_seconds(self.control) - cpu_before) / PAGE_WATCH_S, "%")
            self.figures.add("web UI, requests", len(browser.requests) / PAGE_WATCH_S, "1/s")
            self.figures.add("web UI, elements", browser.run("document.querySelectorAll('*').length"), "")
            if screenshot:
                browser.screenshot(screenshot, full_page=False)
            script_before = read_metric("TaskDuration")
            for text in "s", "s1", "s12-", "phantom-123", "":
                browser.run(f"$('find').value = '{text}'; $('find').dispatchEvent(new Event('input'))")
            self.figures.add("web UI, CPU of a key in the search", 1000 * (read_metric("TaskDuration") - script_before) / 5, "ms")
            self.measure("/ui/search", lambda: self.get("/ui/search?words=web"), lambda body: len(json.loads(body)[0]["hosts"]) == self.hosts)
            assert not browser.complaints, browser.complaints
        finally:
            browser.close()

    def measure_idle_node(self):
        cpu_before = cpu_seconds(self.control)
        time.sleep(5)
        self.figures.add("no clients, CPU of the node", 100 * (cpu_seconds(self.control) - cpu_before) / 5, "%")
        self.figures.add("no clients, peak memory of the node", peak_mib(self.control), "MiB")

    def measure_alert_unit(self, seconds):
        """The unit of the manual in an idle cluster, including its start. With 1,250 hosts, the catalog has 1,009 services."""
        def measure_node(duration):
            cpu_before = cpu_seconds(self.control)
            time.sleep(duration)
            return 100 * (cpu_seconds(self.control) - cpu_before) / duration

        self.cluster.set_change_rate(0)
        self.control.facts()  # waits for the reload
        baseline = measure_node(seconds / 4)
        with subprocess.Popen([HIVEMIND, "events", "--follow", "--state", self.cluster.dir / "alerts", "--kind", "problem_started,problem_ended",
                               "--retry", "1h", "--exec", "cat", "--socket", self.control.socket], env=ENVIRONMENT,
                              stdout=subprocess.PIPE) as unit:
            try:
                of_node = measure_node(seconds) - baseline
                assert unit.poll() is None, "the alert unit has exited"
                of_unit = 100 * process_cpu_seconds(unit.pid) / seconds
            finally:
                unit.kill()
            assert not (alerts := unit.stdout.read()), alerts
        self.cluster.set_change_rate(CHANGES_PER_SECOND)
        self.figures.add("idle alert unit, additional CPU of the node", of_node, "%")
        self.figures.add("idle alert unit, CPU of the node and the unit", of_node + of_unit, "%", ALERT_GOAL_PERCENT)

    def run_part(self, name, measure):
        """Also reports the longest turn of the control node's event loop, which includes its snapshots."""
        self.cluster.configure()  # the reload resets the longest turn
        self.control.facts()  # waits for the reload
        measure()
        self.figures.add(f"{name}, longest turn", int(self.control.facts()["longest_busy_us"]) / 1000, "ms", TURN_GOAL_MS)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, default=10_000)
    parser.add_argument("--only", action="append", metavar="PART", help="run only this part; can be repeated")
    parser.add_argument("--alert-seconds", type=float, default=300, help="how long to measure the alert unit")
    parser.add_argument("--screenshot", metavar="FILE", help="save a picture of the web UI")
    parser.add_argument("--json", metavar="FILE")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with PhantomCluster() as cluster:
        bench = Bench(cluster, options.hosts)
        parts = {"no clients": bench.measure_idle_node, "commands": bench.measure_commands, "HTTP": bench.measure_paths,
                 "concurrent clients": bench.measure_concurrent_clients, "slow clients": bench.measure_slow_clients,
                 "blocking queries": bench.measure_watchers, "web UI": lambda: bench.measure_page(options.screenshot),
                 "alerts": lambda: bench.measure_alert_unit(options.alert_seconds), "doctor": bench.measure_doctor}
        for name, measure in parts.items():
            if not options.only or name in options.only:
                bench.run_part(name, measure)
        bench.figures.add("peak memory of the control node", peak_mib(bench.control), "MiB", MEMORY_GOAL_MIB)
    print(bench.figures.table())
    if options.json:
        bench.figures.write(options.json)


if __name__ == "__main__":
    main()
