"""The changes that operators make during the faults of test_soak.py, and their expected results."""

import datetime
import json
import random
import re
import signal
import subprocess
import threading
import time

from soak_cluster import CONTROLS, HOSTS, NAMES, SERVERS, TTL, ZONE

COMMAND_S = 15


def stamp(seconds):
    """As in the nodes' logs."""
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%T.%f")[:-3]


class Register:
    """Something with one value that one thread changes: an answered change is there, and of those without an
    answer any may be."""

    def __init__(self, value=None):
        self.known, self.open = value, set()
        self.seen = value  # by the last check
        self.ever = {value}

    def change(self, value, is_acknowledged):
        self.ever.add(value)
        if is_acknowledged:
            self.known = value
        else:
            self.open.add(value)

    def may_be(self, value):
        self.seen = value
        return value == self.known or value in self.open

    def settle(self):
        """All open changes have come to an end."""
        self.known, self.open = self.seen, set()


class Changes:
    """Threads that make changes between go() and rest()."""

    def __init__(self, site, seed):
        self.site = site
        self.services = {(host, f"s{number}"): Register() for host in HOSTS for number in range(4)}
        self.records = {f"r{number}": Register() for number in range(8)}
        self.tokens = {}  # id: Register of "valid", "revoked"
        self.owners = {}  # name: owner
        self.ttl = Register(TTL)
        self.going, self.ended, self.lock = threading.Event(), threading.Event(), threading.Lock()
        self.acknowledged = self.unanswered = 0
        self.history = (site.cluster.dir / "commands.log").open("w")
        self.idle = []
        self.threads = []
        for number, work in enumerate([self.announce, self.announce, self.record, self.token, self.name,
                                       self.settings]):
            idle = threading.Event()
            self.idle.append(idle)
            self.threads.append(threading.Thread(target=self.run, daemon=True, args=(
                work, number, random.Random(f"{seed}-{number}"), idle)))
        for thread in self.threads:
            thread.start()

    def run(self, work, number, rng, idle):
        while not self.ended.is_set():
            if not self.going.is_set():
                idle.set()
                self.going.wait(1)
                continue
            idle.clear()
            work(number, rng)
            self.ended.wait(rng.uniform(0.1, 1.0))

    def go(self):
        for idle in self.idle:
            idle.clear()
        self.going.set()

    def rest(self):
        self.going.clear()
        for idle in self.idle:
            assert idle.wait(4 * COMMAND_S), "a command does not end"

    def forget(self, host):
        """Its data are lost or old, and with them what it announced and withdrew."""
        for (other, _), register in self.services.items():
            if other == host:
                register.open |= register.ever

    def settle(self):
        """All have come to an end: what is there now is what must be there next time."""
        for registers in (self.services, self.records, self.tokens):
            for register in registers.values():
                register.settle()
        self.ttl.settle()

    def close(self):
        self.ended.set()
        self.going.set()
        for thread in self.threads:
            thread.join(4 * COMMAND_S)

    def cli(self, name, command, *arguments):
        """The finished command; None: it had no answer."""
        start = time.time()
        try:
            done = self.site.machines[name].node.cli(command, *arguments, "--timeout", "4s")
        except subprocess.TimeoutExpired:
            done = None
        with self.lock:
            answer = f"{done.returncode} {done.stdout!r} {done.stderr!r}" if done else "no answer"
            print(f"{stamp(start)} to {stamp(time.time())} {name}: {command} {' '.join(map(str, arguments))}: {answer}",
                  file=self.history, flush=True)
            if done and done.returncode == 0:
                self.acknowledged += 1
            else:
                self.unanswered += 1
        return done

    def does(self, *command):
        done = self.cli(*command)
        return bool(done) and done.returncode == 0

    def announce(self, number, rng):
        """Each thread has hosts of its own."""
        host, service = rng.choice([key for key in self.services if HOSTS.index(key[0]) % 2 == number])
        register = self.services[host, service]
        port = rng.randrange(1000, 60000)
        if register.known is None and not register.open:
            register.change(port, self.does(host, "announce", service, port))
        else:  # before it gets another port, so that it never has two
            done = self.cli(host, "withdraw", service)
            register.change(None, bool(done) and done.returncode in (0, 3))

    def record(self, _, rng):
        name = rng.choice(list(self.records))
        address = f"10.1.{rng.randrange(256)}.{rng.randrange(1, 255)}"
        if rng.random() < 0.7:
            self.records[name].change(address, self.does(rng.choice(NAMES), "dns set", ZONE, name, "60", "A", address))
        else:
            done = self.cli(rng.choice(NAMES), "dns remove", ZONE, name)
            self.records[name].change(None, bool(done) and done.returncode in (0, 3))

    def token(self, _, rng):
        valid = [key for key, register in self.tokens.items() if register.known == "valid"]
        if len(valid) > 5:
            key = rng.choice(valid)
            self.tokens[key].change(None, self.does(rng.choice(CONTROLS), "token revoke", key))
            return
        done = self.cli(rng.choice(CONTROLS), "token create", "--format", "json")
        if done and done.returncode == 0:
            self.tokens[json.loads(done.stdout)["id"]] = Register("valid")

    def name(self, _, rng):
        name = f"n{len(self.owners)}"
        if self.does(rng.choice(CONTROLS), "names register", name, "--owner", name):
            self.owners[name] = name

    def reload(self):
        """False: the server does not answer; the signal would end a process that only begins."""
        done = self.cli(SERVERS[0], "status")
        if done and done.stdout:
            self.site.machines[SERVERS[0]].node.signal(signal.SIGHUP)
        return bool(done and done.stdout)

    def settings(self, _, rng):
        """Only one server's file changes, so the others tell the difference and nothing else."""
        ttl = rng.randrange(1, 60)
        file = self.site.machines[SERVERS[0]].node.file
        file.write_text(re.sub(r"service: \d+s", f"service: {ttl}s", file.read_text()))
        self.ttl.change(ttl, False)
        self.reload()
        if rng.random() < 0.5:
            self.ttl.change(ttl, self.does(SERVERS[0], "dns commit", ZONE))
        self.ended.wait(rng.uniform(0, 5))
