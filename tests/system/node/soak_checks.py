"""The invariants of test_soak.py after the faults have healed. Each check returns a list of violations."""

import collections
import concurrent.futures
import contextlib
import json
import os
import re
import time
import urllib.request

from cluster import until
from dnsquery import A, NXDOMAIN, lookup, ttl
from soak_cluster import API, CONTROLS, HOSTS, PROXY, SERVERS, SIGNED, ZONE, command_output

IDLE_S = 130  # until the last stream is closed that nobody needs
REST_S = 4  # for which the processor time at rest is measured
REST_SHARE = 0.15  # of a processor, at most
GROWTH_KIB, GROWTH_FILES = 6 << 10, 30  # at rest, since the first calm
DOCTORS = 4  # at a time
# What a log may say only if the program is wrong.
BUGS = re.compile("assert|Sanitizer|runtime error|does not decode|cannot decode|unknown event type|too many logs|no room for|corrupt|not recovered")
# What doctor finds on machines that have no programs behind their services, and one /etc.
EXPECTED = {"services", "resolver"}
START = time.monotonic()


def log_progress(text):
    print(f"{time.monotonic() - START:6.1f} {text}", flush=True)


def differ(what, answers):
    """Which nodes tell something else than most, in whatever order."""
    items = {name: frozenset(json.dumps(item) for item in answer) if answer is not None else None
             for name, answer in answers.items()}
    usual = collections.Counter(items.values()).most_common(1)[0][0]
    if usual is None:
        return [f"{what}: most nodes tell nothing"]
    return [f"{what}: {name} tells " + ("nothing" if found is None else
                                        f"{sorted(found - usual)} instead of {sorted(usual - found)}")
            for name, found in items.items() if found != usual]


def check_members(site):
    answers = {}
    for machine in site.all():
        found = command_output(machine.node, "members", "--all")
        answers[machine.name] = found and sorted((m["name"], m["id"], m["addr"]) for m in found["members"])
    wrong = differ("members", answers)
    expected = {machine.name: f"{machine.netns.address}:9610" for machine in site.all()}
    found = {name: address for name, _, address in answers[CONTROLS[0]] or [] if name != PROXY}
    if found != expected:
        wrong.append(f"members: {sorted(set(expected.items()) ^ set(found.items()))}")
    if site.proxy and PROXY not in [name for name, _, _ in answers[CONTROLS[0]] or []]:
        wrong.append("nginx is no member")
    return wrong


def check_status(site):
    wrong = []
    for machine in site.all():
        assert machine.node.alive(), f"{machine} ended by itself with {machine.node.process.returncode}"
        done = machine.node.cli("status")
        wrong += [f"{machine}: {done.stdout.splitlines()[:1]} {done.stderr}"] if done.returncode else []
    voters = {machine.node.facts().get("control.voters") for machine in site.all(CONTROLS)}
    return wrong + ([] if voters == {"3"} else [f"voters: {voters}"])


def instances(site):
    """(service, host): address, as a control node tells."""
    found = command_output(site.machines[CONTROLS[0]].node, "services") or []
    return {(one["service"], one["host"]): one["addr"] for one in found if one["served"]}


def check_services(site):
    wrong = differ("services", {machine.name: command_output(machine.node, "services") for machine in site.all()})
    found = instances(site)
    for (host, service), register in site.changes.services.items():
        address = found.pop((service, host), None)
        port = int(address.rsplit(":", 1)[1]) if address else None
        if not register.may_be(port):
            wrong.append(f"{service} on {host} is at {port}, not {register.known} or {register.open}")
    expected = {("web", name): f"{site.machines[name].netns.address}:80" for name in [*HOSTS, API]}
    return wrong + ([] if found == expected else [f"services: {set(found.items()) ^ set(expected.items())}"])


def check_records(site):
    answers = {machine.name: command_output(machine.node, "dns list", ZONE) for machine in site.all()}
    wrong = differ("records", answers)
    found = {record["name"]: record["data"] for record in answers[CONTROLS[0]] or []}
    for name, register in site.changes.records.items():
        if not register.may_be(found.get(name)):
            wrong.append(f"record {name} is {found.get(name)}, not {register.known} or {register.open}")
    return wrong


def check_zones(site):
    """All servers have the same zones."""
    return [text for zone in (ZONE, SIGNED) for text in differ(f"zone {zone}", {
        machine.name: command_output(machine.node, "dns export", zone, is_json=False) for machine in site.all(SERVERS)})]


def check_answers(site):
    """The servers answer with what lives and was added, and with nothing else."""
    wrong = []
    expected = collections.defaultdict(set)
    for (service, _), address in instances(site).items():
        expected[service].add(address.rsplit(":", 1)[0])
    for record in command_output(site.machines[CONTROLS[0]].node, "dns list", ZONE) or []:
        expected[record["name"]].add(record["data"])
    for machine in site.all([*SERVERS, API, *HOSTS]):
        expected[f"{machine}.host"] = {machine.netns.address}
    for machine in site.all(SERVERS):
        server = (machine.netns.address, 53)
        for name in {*expected, *site.changes.records, *(service for _, service in site.changes.services)}:
            reply = lookup(server, f"{name}.{ZONE}", A)
            found = reply and {".".join(map(str, data)) for kind, _, data in reply[1] if kind == A}
            if found != expected[name] or (reply[0] == NXDOMAIN) != (not expected[name]):
                wrong.append(f"{machine} answers {name} with {reply and reply[0]} {found}, not {expected[name]}")
        seconds = ttl(server, f"web.{ZONE}")
        if not site.changes.ttl.may_be(seconds):
            wrong.append(f"{machine}: TTL {seconds}, not {site.changes.ttl.known} or {site.changes.ttl.open}")
    return wrong


def check_tokens(site):
    answers = {machine.name: command_output(machine.node, "token list") for machine in site.all()}
    found = {token["id"] for token in answers[CONTROLS[0]] or [] if token["state"] == "valid"}
    return differ("tokens", answers) + [
        f"token {key} is {'' if key in found else 'not '}valid" for key, register in site.changes.tokens.items()
        if not register.may_be("valid" if key in found else None)]


def check_names(site):
    answers = {}
    for machine in site.all(CONTROLS):
        found = command_output(machine.node, "names list")
        answers[machine.name] = found and [(one["name"], one["owner"]) for one in found]
    lost = set(site.changes.owners.items()) - set(answers[CONTROLS[0]] or [])
    return differ("names", answers) + ([f"names lost: {lost}"] if lost else [])


def check_others(site):
    """What role http and nginx tell."""
    wrong = []
    expected = instances(site)
    request = urllib.request.Request(f"http://{site.machines[API].netns.address}:8080/services", headers={
        "Authorization": "Bearer admin-0123456789abcdef"})
    with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=5) as answer:
        found = {(one["service"], one["host"]): one["addr"] for one in json.load(answer)}
        wrong += [] if found == expected else [f"http: {set(found.items()) ^ set(expected.items())}"]
        expected = None
    wrong += ["http does not answer"] if expected is not None else []
    if site.proxy:
        assert site.proxy.process.poll() is None, "nginx ended by itself"
        table = site.proxy.table()
        found = {(service["name"], one["host"]): one["address"] for service in (table or {}).get("services", [])
                 for one in service["endpoints"]}
        expected = instances(site)
        wrong += [] if found == expected else [f"nginx: {set(found.items()) ^ set(expected.items())}"]
    return wrong


def run_doctor(machine):
    """Takes some seconds where nobody is at an address under `join`."""
    done = machine.node.cli("doctor", "-c", machine.node.file, "--format", "json")
    found = json.loads(done.stdout)["findings"] if done.stdout else [{"check": "doctor", "what": done.stderr}]
    return [f"doctor on {machine}: {one['check']}: {one['what']}" for one in found if one["check"] not in EXPECTED]


def check_doctor(site):
    with concurrent.futures.ThreadPoolExecutor(DOCTORS) as pool:
        return [text for found in pool.map(run_doctor, site.all()) for text in found]


CHECKS = [check_status, check_members, check_services, check_records, check_zones, check_answers, check_tokens,
          check_names, check_others, check_doctor]


def find_faults(site):
    for check in CHECKS:
        wrong = check(site)
        if wrong:
            return wrong
    return []


def use(machine):
    """Memory in KiB, open files and processor time of its process."""
    pid = machine.node.process.pid
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        memory = int(re.search(r"VmRSS:\s+(\d+)", file.read())[1])
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return memory, len(os.listdir(f"/proc/{pid}/fd")), (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def find_grown(site, first):
    """Processes that lived through an earlier calm and use more than then. `first` has what each used."""
    wrong = []
    for machine in site.all():
        memory, files, _ = use(machine)
        saved = first.setdefault(machine.node.process.pid, (memory, files))
        if memory > saved[0] + GROWTH_KIB or files > saved[1] + GROWTH_FILES:
            wrong.append(f"{machine} has grown from {saved} to {(memory, files)}")
    return wrong


def check_use(site, first):
    """Streams that nobody needs any more may take a while to close."""
    wrong = []

    def is_small():
        wrong[:] = find_grown(site, first)
        return not wrong
    with contextlib.suppress(AssertionError):
        until("nothing has grown", is_small, IDLE_S)
    before = {machine.name: use(machine) for machine in site.all()}
    site.changes.ended.wait(REST_S)
    shares = {name: (use(site.machines[name])[2] - seconds) / REST_S for name, (_, _, seconds) in before.items()}
    log_progress("at rest: " + ", ".join(f"{name} {memory} KiB {files} files" for name, (memory, files, _) in before.items()))
    return wrong + [f"{name} is busy at rest: {share:.2f} of a processor" for name, share in shares.items()
                    if share > REST_SHARE]


def check_logs(site):
    found = []
    for machine in site.all():
        found += [f"{machine}: {line}" for line in machine.node.log.read_text(errors="replace").splitlines()
                  if BUGS.search(line)]
    return found
