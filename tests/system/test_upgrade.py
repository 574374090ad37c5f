#!/usr/bin/env python3
"""The previous release together with this one: a cluster is upgraded node by node, and half-way back, while
hosts join and change; and data directories of previous releases can be opened. HIVEMIND_LAST_BUILD is the build
directory of the previous release; without it last_release.sh builds it from the history."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import time

import secure
from cluster import BUILD, ENVIRONMENT, HIVEMIND, PROGRAMS_BEFORE_1_0, Cluster, free_ports, hivemind, until
from dnsquery import A, NOERROR, NS, NXDOMAIN, SERVFAIL, SOA, SRV, ask, serial
from rights import skip
from secure import Secure, allow_what_it_says, done, is_served, refused, said, voters
from test_lite import Lite
from test_sites import INTRA, SHOP, VISITOR, WWW, Proxy, start_application

CONTROLS = ["c1", "c2", "c3"]
NGINX = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")


def last_build():
    if os.environ.get("HIVEMIND_LAST_BUILD"):
        return pathlib.Path(os.environ["HIVEMIND_LAST_BUILD"])
    script = pathlib.Path(__file__).with_name("last_release.sh")
    done = subprocess.run([script, BUILD], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == 77:
        skip("the last release is not in the history here")
    assert done.returncode == 0, "the last release does not build"
    return pathlib.Path(done.stdout.strip())


def level_of(source):
    """The feature level that a release supports."""
    text = (source / "core" / "wire" / "feature.h").read_text(encoding="utf-8")
    return re.search(r"#define HM_FEATURE_LEVEL (\d+)u", text).group(1)


LAST = last_build() / "core" / "cli" / "hivemind"
PROGRAMS_BEFORE_1_0.add(LAST)
LEVEL = level_of(pathlib.Path(__file__).resolve().parents[2])
LAST_LEVEL = level_of(LAST.parents[3] / "source")


def committed(node, *arguments):
    """The change is committed and served by every consumer; a node that has just started may be told
    to ask again."""
    def done():
        told = node.ask("announce", *arguments, "--timeout", "10s")
        return "committed at" in told.stdout and told
    return until(f"{node.name} announces {arguments}", done, 30)


def instances(node):
    return sorted((i["service"], i["host"]) for i in node.json("services") or [])


def zones(program, node):
    """What a release's `dns zones` prints when it asks this node."""
    done = subprocess.run([program, "dns", "zones", "--socket", node.socket, "--format", "json"],
                          stdout=subprocess.PIPE, text=True, check=False, env=ENVIRONMENT)
    return done.returncode == 0 and [(zone["zone"], [namer["node"] for namer in zone["configured_by"]])
                                     for zone in json.loads(done.stdout)]


def restart(node, program):
    assert node.stop() == 0, node.name
    node.program = program
    node.start()


def test_node_by_node():
    ports = free_ports(6)
    join = ", ".join(f'"127.0.0.1:{port}"' for port in ports[:3])
    with Cluster() as cluster:
        for name, port in zip(CONTROLS, ports):
            text = "control: {bootstrap: true}\n" if name == "c1" else f"join: [{join}]\n"
            cluster.add(name, port, "control", text)
        cluster.add("dns", ports[3], "dns", f"join: [{join}]\ndns: {{listen: "
                    f'["127.0.0.1:{free_ports(1)[0]}"], zones: [{{name: corp.internal}}]}}\n')
        for name, port in zip(["h1", "h2"], ports[4:]):
            cluster.add(name, port, "host", f"join: [{join}]\n")
        for node in cluster.nodes.values():
            node.program = LAST
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
        controls = [cluster.nodes[name] for name in CONTROLS]
        first, second = cluster.nodes["h1"], cluster.nodes["h2"]
        committed(first, "web", 8080, "--vhost", "www.corp.internal")
        committed(second, "web", 8080)
        until("three vote", lambda: controls[0].facts().get("control.voters") == "3")
        expected = {("web", "h1"), ("web", "h2")}

        def works(step):
            """All are members, nothing was lost, and a change is committed."""
            for node in cluster.nodes.values():
                until(f"{node.name} is healthy at step {step}", node.is_healthy, 30)
            committed(first, f"s{step}", 9000)
            expected.add((f"s{step}", "h1"))
            for node in (*controls, first):  # the host has to ask one of them, of either release
                until(f"{node.name} has all at step {step}",
                      lambda node=node: set(instances(node)) == expected)

            # The commands of both releases change a service of a host of either.
            for program in (HIVEMIND, LAST):
                for command in ("drain", "undrain"):
                    run(program, command, f"s{step}", "--socket", first.socket)

            # The messages of role dns are those of both releases, whoever passes them on.
            for node in (cluster.nodes["dns"], first):
                for program in (HIVEMIND, LAST):
                    until(f"the zone is told at step {step}", lambda node=node, program=program:
                          zones(program, node) == [("corp.internal", ["dns"])])

        # The leader comes in its turn, as it does where nobody looks who leads; then the last one
        # goes back once more, and a host too.
        steps = [("c1", HIVEMIND), ("h1", HIVEMIND), ("c2", HIVEMIND), ("c2", LAST), ("h1", LAST),
                 ("c2", HIVEMIND), ("dns", HIVEMIND), ("c3", HIVEMIND), ("h1", HIVEMIND)]
        for number, (name, program) in enumerate(steps):
            restart(cluster.nodes[name], program)
            works(number)
            level = controls[0].facts()["control.feature"]
            assert level == LAST_LEVEL, f"level {level} is committed while h2 is of the last release"
        assert LEVEL == LAST_LEVEL or controls[0].facts()["control.older"] == "h2"
        # What the last release can do does not wait for the new level.
        committed(first, "far", 80, "--address", "127.0.0.9")
        assert first.ask("withdraw", "far").returncode == 0
        restart(second, HIVEMIND)
        for node in controls:
            until("the new level is committed", lambda node=node:
                  node.facts().get("control.feature") == LEVEL and "control.older" not in node.facts())
        works(len(steps))
        assert controls[0].json("token create")["token"].startswith("hm1-")
        # The records of before have what a voter of the last release did not write.
        events = controls[0].ask("events").stdout
        assert all(f"host_places {name} is at 127.0.0.1:" in events for name in ("h1", "h2")), events

        # From here on an older release is told that it is one, and changes nothing; one that
        # supports the level can be gone back to.
        assert controls[2].stop() == 0
        assert f"format {LEVEL}, " in (controls[2].data / "format").read_text()
        controls[2].program = LAST
        controls[2].start()
        if LEVEL == LAST_LEVEL:
            works(len(steps) + 1)
            assert controls[2].stop() == 0
        else:
            assert controls[2].wait() != 0
        controls[2].program = HIVEMIND
        controls[2].start()
        works(len(steps) + 2)


def test_becomes_secure():
    """A cluster with random ids is upgraded, goes back once, and is made secure, while DNS is asked."""
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None)
        web = "services: [{name: web, port: 8080}]\n"
        c2, c3, d1, d2, h1, old = (cluster.node(*what) for what in (
            ("c2", "control"), ("c3", "control"), ("d1", "dns"), ("d2", "dns"), ("h1", "host", web), ("h2", "host")))
        for node in cluster.nodes.values():
            node.program = LAST
            until(f"{node.name} is ready", node.start().is_healthy)
        until("three vote", lambda: voters(c1) == CONTROLS)
        until("it is served", lambda: is_served(d1, "web"))

        def ids():
            return {m["name"]: m["id"] for m in c1.json("members", "--all")["members"] if m["name"] != "h2"}

        def start_again(*steps):
            for node, program in steps:
                restart(node, program)
                until(f"{node.name} is back", node.is_healthy)

        before = ids()
        with watched(d1.dns_port, "_web._tcp.home.arpa", 1):
            start_again((c1, HIVEMIND), (c2, HIVEMIND), (h1, HIVEMIND), (c2, LAST), (h1, LAST))
            assert re.search("upgrade all control nodes|c2 runs the earlier release", refused(c1, "control secure", "--now"))
            start_again(*((node, HIVEMIND) for node in (c2, c3, d1, d2, h1)))
            assert "1 of 7 members would be put out: h2 runs the earlier release" in done(c2, "control secure")
            done(c2, "control secure", "--now")
            until("all know", lambda: all(node.facts()["secure"] == "yes" for node in (c1, c2, c3, d1, d2, h1)))
            until("the old one knows why", lambda: "upgrade this one" in said(old))
            start_again(*((node, HIVEMIND) for node in (c1, d2, c2, h1, c3, d1)))
            committed(h1, "shop", 8081)
            assert is_served(d1, "shop") and is_served(d2, "shop")
            assert ids() == before and voters(c1) == CONTROLS
            restart(old, HIVEMIND)
            allow_what_it_says(c1, old)
            committed(old, "late", 8082)

            # Without a control node the consumers know each other, and let a host in again.
            for node in c1, c2, c3:
                node.kill()
            for node in h1, d2:
                restart(node, HIVEMIND)
                until(f"{node.name} is a member", lambda: node.facts().get("phase") in ("ready", "member, not ready"))
            h1.ask("announce", "alone", "8083", "--timeout", "1s")
            until("both serve it", lambda: is_served(d1, "alone") and is_served(d2, "alone"))


def test_the_only_voter_with_a_random_id_leaves():
    """Its key is no control node's from then on, while it still has to hand its votes over."""
    with Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None)
        c2 = cluster.node("c2", "control")
        for node in c1, c2:
            node.program = LAST
            until(f"{node.name} is ready", node.start().is_healthy)
        for node in c1, c2:
            restart(node, HIVEMIND)
            until(f"{node.name} is back", node.is_healthy)
        done(c1, "log create", "orders")
        until("it is secure", lambda: c1.ask("control secure", "--now").returncode == 0 and c2.facts()["secure"] == "yes")
        until("it leaves", lambda: c1.ask("leave").returncode == 0)
        until("the other goes on alone", lambda: c2.ask("emit", "on").returncode == 0 and voters(c2) == ["c2"])
        until("so does its named log", lambda: c2.ask("log append", "orders", "one").returncode == 0)


def test_sites_beside_an_older_nginx():
    """It shows the site itself at a name that redirects, and gets no site that is for the inside."""
    module = LAST.parents[2] / "ngx_hivemind" / "ngx_hivemind.so"
    if not (NGINX and module.exists()):
        skip("nginx or its module is not here")
    control, port = free_ports(2)
    with Cluster() as cluster, contextlib.ExitStack() as stack:
        c1 = cluster.add("c1", control, "control", "control: {bootstrap: true}\n")
        c1.program = LAST
        until("the control node is ready", c1.start().is_healthy)
        old, new = (stack.enter_context(Proxy(cluster, name, control, *more)) for name, *more in (("old", module), ("new",)))
        restart(c1, HIVEMIND)
        host = cluster.add("h1", port, "host", f"join: ['127.0.0.1:{control}']\n").start()
        until("the host is ready", host.is_healthy, 30)
        shop = start_application("shop")
        committed(host, "shop", shop, "--vhost", SHOP, "--redirect", WWW)
        until("both have it", lambda: (old.get(WWW), new.get(WWW)) == ("200 shop", f"308 http://{SHOP}/"))

        intra = start_application("intra")
        site = "intra", intra, "--vhost", INTRA
        for option in "--internal", "--tag=allow=private":
            done = host.ask("announce", *site, option)
            assert done.returncode == 1 and "upgrade all members first" in done.stderr, done
        restart(host, LAST)  # it would take the tag like any other
        until("the host is ready", host.is_healthy)
        assert "upgrade all members first" in host.ask("announce", *site, "--internal").stderr

        # A file cannot be refused.
        host.file.write_text(host.text + f"services: [{{name: intra, port: {intra}, vhosts: [{INTRA}], tags: [allow=private]}}]\n")
        restart(host, HIVEMIND)
        until("nginx knows the site", lambda: old.get(INTRA) != "404" and '"name":"intra"' in old.get("any", "/status"))
        assert old.get(INTRA) == "502" and "upgrade all members first" in host.ask("status").stdout
        old.stop()
        old.values["module"] = new.values["module"]
        old.start()
        for proxy in old, new:
            until("the site is served", lambda proxy=proxy: proxy.get(INTRA) == "200 intra", 60)
            assert proxy.get(INTRA, X_Forwarded_For=VISITOR) == "403"

        # The cluster refuses an nginx that goes back now, so it stays with the table that the newer one has saved.
        old.stop()
        old.values["module"] = module
        old.start()
        until("it serves that table", lambda: old.get(SHOP) == "200 shop")
        assert old.get(INTRA, X_Forwarded_For=VISITOR) == "502"
        old.stop()
        old.values["module"] = new.values["module"]
        old.start()
        committed(host, "shop", shop, "--vhost", SHOP, "--internal")


def test_one_zone_of_two_releases():
    """DNS servers of both releases give the same answers, with records and sources that a file names."""
    control, today, last, *servers = free_ports(5)
    with Cluster() as cluster:
        node = cluster.add("c1", control, "control, host", "control: {bootstrap: true}\n")
        node.program = LAST  # else the new level is committed, and no older node can join
        node.start()
        until("the control node is ready", node.is_healthy)
        committed(node, "web", 8080)
        more = ", sources: [records, cluster], records: [mail 1m A 10.0.0.25]"
        for name, port, server, program in [("today", today, servers[0], HIVEMIND), ("last", last, servers[1], LAST)]:
            node = cluster.add(name, port, "dns", f"join: ['127.0.0.1:{control}']\ndns: {{listen: "
                               f"['127.0.0.1:{server}'], zones: [{{name: corp.internal{more}}}]}}\n")
            node.program = program
            node.start()
            for known in ("web", "mail"):
                until(f"{name} answers", lambda server=server, known=known: (
                    ask(("127.0.0.1", server), f"{known}.corp.internal", A) or [None])[0] == NOERROR)


def test_certificates_beside_the_last_release():
    """Today's nginx takes a certificate in a cluster whose control node is of the last release."""
    module = BUILD / "nginx" / "ngx_hivemind.so"
    if not NGINX or not module.exists():
        print("no nginx")
        return
    port, other = free_ports(2)
    with Cluster() as cluster:
        control = cluster.add("c1", port, "control, host", "control: {bootstrap: true}\n")
        control.program = LAST
        control.start()
        config = cluster.dir / "nginx.conf"
        config.write_text(f"""load_module {module}; user root; daemon off; events {{ }}
            pid {cluster.dir}/pid; error_log {cluster.dir}/px.log;
            hivemind {{ name px; key_file {cluster.key}; join 127.0.0.1:{port}; listen 127.0.0.1:{other};
                        state {cluster.dir}/px; socket {cluster.dir}/px.sock; }}""")
        nginx = subprocess.Popen([NGINX, "-c", config])
        try:
            until("nginx is in", lambda: "px" in control.members())
            files = [cluster.dir / "site.pem", cluster.dir / "site.key"]
            run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=www.corp.internal", "-addext",
                "subjectAltName=DNS:www.corp.internal", "-out", files[0], "-keyout", files[1])
            https = lambda *words: hivemind("https", *words, "--socket", cluster.dir / "px.sock")
            until("it is taken", lambda: https("add", *files).returncode == 0)
            until("it is listed", lambda: "www.corp.internal" in https("list").stdout)
            assert "request denied" not in control.log.read_text()
        finally:
            nginx.terminate()
            nginx.wait()


def first_answer(server, name):
    """The code of the first answer of a server that starts."""
    return until("it answers", lambda: ask(server, name, A))[0]


def test_first_answers_of_a_new_server():
    """Clients wait a moment when a DNS server starts, rather than hear SERVFAIL, or what was true when this release ran
    there last."""
    control, port, other = free_ports(3)
    server = ("127.0.0.1", other)
    with Cluster() as cluster:
        old = cluster.add("c1", control, "control, host", "control: {bootstrap: true}\n")
        node = cluster.add("d1", port, "dns", f"join: ['127.0.0.1:{control}']\ndns: {{listen: ['127.0.0.1:{other}'], "
                           "zones: [{name: corp.internal}]}\n")
        for one in old, node:
            one.program = LAST
            one.start()
            until(f"{one.name} is ready", one.is_healthy)
        committed(old, "web", 8080)
        restart(node, HIVEMIND)
        assert first_answer(server, "web.corp.internal") == NOERROR
        until("it is ready", node.is_healthy)
        restart(node, LAST)
        until("it is ready again", node.is_healthy)
        committed(old, "api", 8081)
        restart(node, HIVEMIND)
        assert first_answer(server, "api.corp.internal") == NOERROR


@contextlib.contextmanager
def watched(port, name, want):
    """Asks a DNS server the whole time: no answer may lack an instance."""
    short, asked, ends = [], [], threading.Event()

    def watch():
        while not ends.wait(0.05):
            reply = ask(("127.0.0.1", port), name, SRV)
            if reply and reply[0] == NOERROR:  # else the server itself starts anew
                asked.append(reply)
                short.extend([(time.strftime("%T"), reply)] if len(reply[1]) != want else [])
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()
    assert asked and not short, short


def test_all_hear_each_other():
    """Releases seal frames in different forms. However they are mixed, nobody is taken for dead, every
    instance is answered for, and devices of both releases are kept."""
    ports = free_ports(7)
    join = "join: [" + ", ".join(f"127.0.0.1:{port}" for port in ports[:3]) + "]\n"
    dns = f"dns: {{listen: ['127.0.0.1:{ports[6]}'], zones: [{{name: home.arpa}}]}}\n"
    texts = {"c1": ("control", "control: {bootstrap: true}\n"), "c2": ("control", join),
             "c3": ("control", join), "d1": ("dns", join + dns),
             "h1": ("host", join + "services: [{name: web, port: 8001}]\n"),
             "h2": ("host", join + "services: [{name: web, port: 8002}]\n")}
    with Cluster() as cluster:
        def devices(when):
            for release, build in (("last", LAST.parents[2]), ("this", BUILD)):
                device = Lite(cluster, f"{release}-{when}", "--join", f"127.0.0.1:{ports[0]}",
                              "--join", f"127.0.0.1:{ports[1]}", "--service", "lamp:80")
                device.command[0] = build / "bin" / "hivemind-lite"
                with device:
                    until(f"the device of {release} release is served", lambda: device.said("and served"))
                    assert device.stop() == 0

        def change(program, *names):
            for name in names:
                node = cluster.nodes[name]
                restart(node, program)
                until(f"{name} is healthy with {program}", node.is_healthy)
                until("all three vote", lambda: all(
                    cluster.nodes[control].facts().get("control.voters") == "3" for control in CONTROLS))
                assert node.ask("emit", f"{name}-is-back").returncode == 0

        for (name, (roles, text)), port in zip(texts.items(), ports):
            node = cluster.add(name, port, roles, text)
            node.program = LAST
            node.start()
            until(f"{name} is healthy", node.is_healthy)
        with watched(ports[6], "_web._tcp.home.arpa", 2):
            change(HIVEMIND, "c2", "h1", "c1")
            devices("half-way")
            change(HIVEMIND, "d1")
            change(LAST, "c1", "d1", "c2", "h1")
            devices("back")
            change(HIVEMIND, "h2", "c3", "c2", "d1", "c1", "h1")
            devices("there")
        events = cluster.nodes["c3"].ask("events").stdout
        assert "h1-is-back" in events, events
        assert "member_failed" not in events and "member_left" not in events, events


def test_devices_get_keys():
    """The earlier hivemind-lite does not sign, and has another id."""
    last = LAST.parents[2]
    with secure.Secure() as cluster:
        c1 = cluster.node("c1", "control", "control: {bootstrap: true}\n", join=None).start()
        dns = cluster.node("d1", "dns").start()
        until("it is there", dns.is_healthy)

        def device(build, name, service, *more):
            lite = Lite(cluster, name, "--join", f"127.0.0.1:{c1.port}", "--service",
                        f"{service}:80", *more, interval="600")
            lite.command[0] = build / "bin" / "hivemind-lite"
            lite.log = cluster.dir / f"{service}.log"
            return lite

        with device(last, "cam", "old") as old:
            until("it is served", lambda: old.said("and served"))
        with device(BUILD, "cam", "new") as new:  # the lease of the one that was killed goes on
            until("it has taken over", lambda: secure.is_served(dns, "new"))
            assert not secure.is_served(dns, "old") and not new.said("refused")
            assert new.said("may guess the key of this device")
            with device(last, "cam", "older", "--once") as older:
                assert older.process.wait(20) == 1 and older.said("name cam is held by the lite host")

        # One that is there at `control secure` stays, also when it is upgraded; but not the other way.
        with device(last, "lamp", "light") as lamp:
            until("it is served", lambda: lamp.said("and served"))
            secure.done(c1, "control secure", "--now")
            assert lamp.stop() == 0
        for build, service in ((last, "glow"), (BUILD, "shine")):
            with device(build, "lamp", service) as lamp:
                until("it is served", lambda: lamp.said("and served"))
                assert lamp.stop() == 0
        with device(last, "lamp", "dark", "--once") as lamp:
            assert lamp.process.wait(20) == 1 and lamp.said("`hivemind allow lamp lite`")
        secure.done(c1, "allow", "lamp", "lite")
        with device(last, "lamp", "dim") as lamp:
            until("it is served", lambda: lamp.said("and served"))


def open_release(archive):
    """A control node and a host on the directories that a release left, at other ports."""
    port, dns, other = free_ports(3)
    with Cluster() as cluster:
        subprocess.run(["tar", "-xzf", archive, "-C", cluster.dir], check=True)
        control = cluster.add("c1", port, "control, dns, host, names",
                              "control: {bootstrap: true}\n"
                              f'dns: {{listen: ["127.0.0.1:{dns}"], zones: [{{name: corp.internal}}]}}\n')
        host = cluster.add("h1", other, "host", f'join: ["127.0.0.1:{port}"]\n')
        for node in (control, host):
            node.start()
            until(f"{node.name} is ready", node.is_healthy)
        until("all is served", lambda: instances(control) == [("api", "c1"), ("web", "h1")])
        assert control.members() == ["c1", "h1"]
        events = control.ask("events").stdout
        assert "deploy" in events and events.count("member_joined") >= 2, events
        assert "first" in control.ask("log read", "orders").stdout
        assert "ann" in control.ask("names check", "user:ann").stdout
        committed(host, "api", 9001)
    with Cluster() as cluster:
        subprocess.run(["tar", "-xzf", archive, "-C", cluster.dir, "key", "backup"], check=True)
        node = cluster.add("c1", free_ports(1)[0], "control, names", "control: {bootstrap: true}\n")
        done = hivemind("control", "restore", "-c", node.file, cluster.dir / "backup", "--yes")
        assert done.returncode == 0, done
        node.start()
        until("the backup is ready", node.is_healthy)
        assert "first" in node.ask("log read", "orders").stdout
        restart(node, HIVEMIND)  # at the level of the backup, as long as its host is a member
        until("it is ready again", lambda: not node.alive() or node.is_healthy())
        assert node.alive(), node.log.read_text()


def test_data_of_every_release():
    releases = sorted(pathlib.Path(__file__).resolve().parents[1].glob("releases/*.tar.gz"))
    assert releases
    for archive in releases:
        open_release(archive)


def run(program, *arguments):
    done = subprocess.run([program, *arguments], capture_output=True, text=True, check=False, timeout=30,
                          env=ENVIRONMENT)
    assert done.returncode == 0, (program, arguments, done)
    return done.stdout


def test_backups_of_both_releases():
    """Control nodes of both releases save all logs, whoever leads and carries them, and each release
    restores what the other has saved."""
    ports = free_ports(3)
    with Cluster() as cluster:
        nodes = [cluster.add(name, port, "control", f"join: ['127.0.0.1:{ports[0]}']\n" if name != "c1"
                             else "control: {bootstrap: true}\n") for name, port in zip(CONTROLS, ports)]
        last, this, third = nodes
        last.program = third.program = LAST
        for node in nodes:
            node.start()
            until(f"{node.name} is healthy", node.is_healthy)
        until("three vote", lambda: last.facts().get("control.voters") == "3")
        for carrier in (last, this):
            log = f"of-{carrier.name}"
            run(HIVEMIND, "log", "create", log, "--socket", this.socket)
            for node in nodes:
                if node is not carrier:
                    run(HIVEMIND, "log", "remove", log, node.name, "--socket", this.socket)
            until("one carries it", lambda log=log: next(
                one["voters"] for one in carrier.json("log list") if one["name"] == log) == 1)
        files = [cluster.dir / "by-last", cluster.dir / "by-this"]
        for count, release in enumerate((LAST, HIVEMIND), 1):
            def leads(release=release):
                """A leader that stops hands over to another node."""
                leader = cluster.nodes.get(this.leader())
                if leader and leader.program != release:
                    restart(leader, leader.program)
                return leader and leader.program == release and all(
                    node.is_healthy() for node in nodes)
            until("the release leads", leads, 60)
            for log in ("of-c1", "of-c2"):
                run(HIVEMIND, "log", "append", log, f"entry {count}", "--socket", this.socket)
            for program, node, file in ((LAST, this, files[1]), (HIVEMIND, last, files[0]),
                                        (HIVEMIND, this, files[1])):
                run(program, "control", "backup", file, "--socket", node.socket)
                told = json.loads(run(LAST, "control", "backup", "--check", file, "--format", "json"))
                assert [one["index"] for one in told["logs"][1:]] == [count] * 2, told
        for node in nodes:
            node.kill()
        for program, file in ((HIVEMIND, files[0]), (LAST, files[1])):
            node = cluster.add(f"r{file.name}", free_ports(1)[0], "control", "")
            node.program = program
            run(program, "control", "restore", file, "-c", node.config_file(), "--yes")
            node.start()
            until(f"{file.name} is restored", lambda: not node.alive() or node.is_healthy())
            for log in ("of-c1", "of-c2"):
                assert "entry 2" in node.ask("log read", log).stdout
            node.kill()


def test_neither_too_old_nor_from_the_future():
    """A directory that a newer release wrote, or one before the last, is refused by name, not called damaged."""
    with Cluster() as cluster:
        node = cluster.add("c1", free_ports(1)[0], "control", "control: {bootstrap: true}\n").start()
        until("it is ready", node.is_healthy)
        assert node.stop() == 0
        for number, release, said in ((99, "7.1.0", "was written by a newer release, hivemind 7.1.0"),
                                      (4, "0.5.0", "run hivemind 0.6 on it first")):
            (node.data / "format").write_text(f"format {number}, written by hivemind {release}\n")
            node.start()
            assert node.wait() == 1
            assert node.logged(said), node.log.read_text()


if __name__ == "__main__":
    from cluster import main
    main()
