"""Changes the instances, sites, certificates and nginx's processes during the random traffic."""

import asyncio
import contextlib
import http.client
import os
import pathlib
import signal
import subprocess
import time

from random_protocols import NAMES, ZONE
from site_file import route, site, try_apply

LOGIN = {"service": "sso", "path": "/check?a=b", "sign_in": "/sso/start"}
COMMAND_TIMEOUT = ["--timeout", "2s"]  # a command waits for nginx, whose node process may just have been killed
FREEZE_S = 14  # long enough for the health check to fail


def make_certificate(path, names, is_rsa=False):
    """Writes a key and a self-signed certificate to `path`, and returns `path`."""
    key = ["rsa:2048"] if is_rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", *key, "-nodes", "-subj", "/CN=test", "-days", "90", "-keyout", path, "-out", path,
                    "-addext", "subjectAltName=" + ",".join(f"DNS:{name}" for name in names), "-addext", "basicConstraints=CA:false"],
                   check=True, capture_output=True)
    return path


def choose_keys(dice, **keys):
    return {key: value for key, value in keys.items() if dice.chance(0.6)}


def choose_options(dice):
    return choose_keys(dice, timeout=dice.choice(["2s", "1m"]), max_body_size=dice.choice(["1K", "1M"]),
                       response_headers={"X-Frame-Options": "DENY", "ETag": "", "Cache-Control": "max-age=1"})


def choose_routes(dice):
    routes = [route("/api", dice.choice(["api", "api", "docs"]), allow="any", **choose_keys(dice, strip=True), **choose_options(dice)),
              route("/secure", allow=[dice.choice(["127.0.0.0/8", "192.0.2.0/24"])]),
              route("/upload", allow="any", max_body_size="8K"),
              route("/quick", allow="any", timeout="2s"),
              route("/old", allow="any", redirect="/new")]
    return [candidate for candidate in routes if dice.chance(0.7)]


def choose_sites(dice):
    access = choose_keys(dice, allow=["127.0.0.0/8"], login=LOGIN, redirects=[f"www.wiki.{ZONE}"])
    if "allow" not in access:
        access.update(choose_keys(dice, deny=[f"198.51.100.{number}" for number in range(8)]))
    sites = [site(f"wiki.{ZONE}", dice.choice(["wiki", "wiki", "docs"]), *choose_routes(dice), **choose_options(dice), **access)]
    for name in "tls", "flaky", "cached", "own":
        if dice.chance(0.6):
            sites.append(site(f"{name}.{ZONE}", name, *choose_routes(dice), **choose_options(dice), **choose_keys(dice, login=LOGIN)))
    if dice.chance(0.5):
        sites.append(site(f"orders.{ZONE}", "orders", **choose_options(dice)))
    if dice.chance(0.5):
        sites.append({"name": f"nobody.{ZONE}", "redirect": "https://new.example/start"})
    return sites


class Changes:
    """The methods with the parameter `dice` block, and run in threads. `counts` is a shared Counter of events."""

    def __init__(self, node, proxy, backends, certificates, counts):
        self.node, self.proxy, self.backends, self.certificates, self.counts = node, proxy, backends, certificates, counts
        self.drained, self.withdrawn = [], []

    def count_success(self, event, done):
        """A command may be refused, or time out, because other changes happen at the same time."""
        assert done.returncode >= 0, done
        if done.returncode == 0:
            self.counts[event] += 1

    def run_command(self, command, *arguments):
        self.count_success(command, self.node.cli(command, *arguments, *COMMAND_TIMEOUT))

    def announce(self, backend):
        self.run_command("announce", backend.service, backend.port, "--force", *backend.options)

    def change_instance(self, dice):
        """Restores the instances that the previous call has removed, or else removes some instances."""
        if self.drained or self.withdrawn:
            for backend in self.drained:
                self.run_command("undrain", backend.service, backend.port)
            for backend in self.withdrawn:
                self.announce(backend)
            self.drained, self.withdrawn = [], []
            return
        self.drained = dice.sample(self.backends, dice.randint(0, 2))
        self.withdrawn = dice.sample(self.backends, dice.randint(0, 2))
        for command, backends in ("drain", self.drained), ("withdraw", self.withdrawn):
            for backend in backends:
                self.run_command(command, backend.service, backend.port)

    def change_split(self, dice):
        self.run_command("split", "mixed", *dice.choice([["--clear"], ["v1=50", "v2=50", "--force"], ["v1=0", "v2=100", "--force"]]))

    def change_sites(self, dice):
        self.count_success("site apply", try_apply(self.node, *choose_sites(dice), options=["--force", *COMMAND_TIMEOUT]))

    def change_certificate(self, dice):
        if dice.chance(0.8):
            self.run_command("https add", dice.choice(self.certificates))
        else:
            self.run_command("https remove", dice.choice(NAMES))

    def read_status(self, dice):
        with contextlib.suppress(OSError, http.client.HTTPException):
            self.proxy.get("hivemind.localhost", dice.choice(["/", "/ready", "/?client=50,8"]), Accept=dice.choice(["text/plain", "*/*"]))
        self.run_command("traffic")

    def reload_nginx(self, _dice):
        self.proxy.process.send_signal(signal.SIGHUP)
        self.counts["reloads"] += 1

    def kill_node_process(self, _dice):
        master = self.proxy.process.pid
        for pid in pathlib.Path(f"/proc/{master}/task/{master}/children").read_text().split():
            with contextlib.suppress(OSError):  # the process has exited
                if b"hivemind node" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes():
                    os.kill(int(pid), signal.SIGKILL)
                    self.counts["killed node processes"] += 1

    def list_actors(self):
        """Returns rows (changes, mean pause in seconds). The rows run concurrently, and each row makes one change at a time."""
        return [([self.change_instance], 0.5),
                ([self.change_certificate, self.read_status], 0.3),
                ([self.change_sites, self.change_sites, self.change_split], 0.3),
                ([self.reload_nginx], 8),
                ([self.kill_node_process], 30)]

    async def repeat(self, dice, changes, pause_s, end_time):
        while (start_time := time.monotonic() + pause_s * dice.uniform(0.5, 1.5)) < end_time:
            await asyncio.sleep(start_time - time.monotonic())
            await asyncio.to_thread(dice.choice(changes), dice)

    async def interrupt_backends(self, dice, end_time):
        """Stops one instance, or all instances of two services, for a moment. Also freezes an instance from time to time."""
        frozen = next(backend for backend in self.backends if backend.service == "frozen")
        unreliable = [backend for backend in self.backends if backend.service in ("flaky", "api")]
        while time.monotonic() < end_time:
            victims = dice.choice([[dice.choice(self.backends)], unreliable])
            for backend in victims:
                backend.stop()
            await asyncio.sleep(dice.uniform(0.1, 2))
            for backend in victims:
                await backend.start()
            await asyncio.sleep(dice.uniform(0.1, 2))
            self.counts["backend outages"] += 1
            if time.monotonic() > frozen.frozen_until + FREEZE_S / 2:
                frozen.frozen_until = time.monotonic() + FREEZE_S
