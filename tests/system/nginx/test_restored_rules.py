"""Tests that nginx keeps its sites, splits and pauses after a restore, until a command decides them."""

import json
import re
import shlex
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest

import namespaces
import previous_release
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from propagation import wait_until_applied
from secure import run_ok
from site_cluster import GeneratedProxy, Sites, start_application
from site_file import apply, force, route, site, try_apply
from site_proxy import announce

pytestmark = [pytest.mark.plain, pytest.mark.namespaces("net"), pytest.mark.usefixtures("sbin_in_path"), pytest.mark.needs("nginx_module")]

OFFICE = "127.0.0.7"  # other requests come from 127.0.0.1
SHOP, PREVIEW, WIKI, BLOG, CART = (f"{label}.corp.internal" for label in ("shop", "pr42", "wiki", "blog", "cart"))
OPEN_SHOP, CLOSED_SHOP = site(SHOP, "shop"), site(SHOP, "shop", route("/admin", allow=[OFFICE]))


def run_service(host, service, *options, name=None):
    announce(host, service, start_application(name or service), *options)


def back_up(control):
    run_ok(control, "control backup", control.cluster.dir / "backup")


def restore(control):
    control.kill()
    shutil.rmtree(control.data)
    control.file.write_text(control.file.read_text().replace("bootstrap: true, ", ""))
    done = subprocess.run([control.program, "control", "restore", control.cluster.dir / "backup", "-c", control.file, "--yes"],
                          env=ENVIRONMENT, text=True, capture_output=True, check=False)
    assert done.returncode == 0 and "`hivemind doctor`" in done.stdout, done
    until("the restored node is ready", control.start().is_healthy, 60)
    return done.stdout


def find_problem(control):
    """Returns the text of the finding of `doctor` about the kept rules, or None."""
    findings = control.json("doctor")["findings"]
    return next((text for text in map(json.dumps, findings) if "before the restore" in text), None)


def await_problem(control, *nodes):
    return until(f"doctor names {nodes}", lambda: (text := find_problem(control)) and all(node in text for node in nodes) and text, 60)


def responses(proxies, name, path="/", source="127.0.0.1"):
    return {proxy.get(name, path, source) for proxy in proxies for _ in range(6)}


def call_api(sites, token, method, path, body=None):
    request = urllib.request.Request(f"http://127.0.0.1:{sites.api}{path}", body and json.dumps(body).encode(),
                                     {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


def test_nginx_keeps_its_rules_until_the_operator_decides():
    token = "b" * 32
    with Sites(tokens={token: f"write {BLOG} blog {WIKI}"}) as sites:
        control, host, proxies = sites.control, sites.hosts[0], sites.proxies
        run_service(host, "shop", "--vhost", SHOP, "--vhost", PREVIEW)
        run_service(host, "blog")
        run_service(host, "cart", "--tag", "v1", name="v1")
        apply(control, OPEN_SHOP, site(BLOG, "blog"), site(CART, "cart"))
        back_up(control)
        force(control, CLOSED_SHOP, site(WIKI, "wiki", allow=[OFFICE]))
        run_service(host, "wiki", "--vhost", WIKI)
        run_ok(control, "site delete", BLOG, "--force")
        run_ok(control, "split cart v1=100")
        run_service(sites.hosts[1], "cart", "--tag", "v2", name="v2")
        restore(control)

        problem = await_problem(control, "h0-nginx", "h1-nginx")
        keep, revert = (re.findall("`hivemind (.*?)`", part) for part in problem.split("To use the restored rules"))
        assert keep == [f"site delete {BLOG}", "site apply FILE", "split cart v1=100"], problem
        assert revert == ["site export | hivemind site apply -", f"site delete {WIKI}", "split cart --clear"], problem
        proxies[0].stop()
        proxies[0].start()
        until("both nodes follow the cluster", lambda: "2 of 2" in try_apply(control, site(CART, "cart")).stdout)
        sites.expect("200 wiki /", WIKI, "/", OFFICE)
        sites.expect("200 shop /", PREVIEW)
        for name, path in (SHOP, "/admin"), (PREVIEW, "/admin"), (WIKI, "/"):
            assert responses(proxies, name, path) == {"403"}
        assert responses(proxies, BLOG) == {"404"}
        assert responses(proxies, CART) == {"200 v1 /"}

        # The commands compare with the kept rules, although the cluster has their result already.
        refused = try_apply(control, OPEN_SHOP)
        assert refused.returncode and "/admin" in refused.stderr and f"{SHOP}: changed" in refused.stdout, refused
        refused = control.cli("site delete", WIKI)
        assert refused.returncode and "--force" in refused.stderr, refused
        assert call_api(sites, token, "DELETE", f"/sites/{WIKI}?force=true") == 403  # the token lacks the kept service
        assert responses(proxies, SHOP, "/admin") == responses(proxies, WIKI) == {"403"}

        # Each command waits for nginx.
        assert "1 changed" in force(control, OPEN_SHOP)
        assert responses(proxies, SHOP, "/admin") == responses(proxies, PREVIEW, "/admin") == {"200 shop /admin"}
        assert call_api(sites, token, "POST", "/sites", {"sites": [site(BLOG, "blog")]}) == 200
        assert responses(proxies, BLOG) == {"200 blog /"}
        assert "to undo: hivemind split cart v1=100" in control.cli("split cart --clear").stdout
        sites.expect("200 v2 /", CART)
        assert responses(proxies, WIKI) == {"403"}
        run_ok(control, "site delete", WIKI, "--force")
        assert responses(proxies, WIKI) == {"200 wiki /"}
        assert not find_problem(control)
        unknown = control.cli("site delete", "old.corp.internal")
        assert unknown.returncode == 0 and "is not declared" in unknown.stdout, unknown


def test_a_deployment_waits_for_the_decision_and_the_advice_keeps_renamed_sites():
    token = "b" * 32
    crm, crm2, docs, docs2 = (f"{label}.corp.internal" for label in ("crm", "crm2", "docs", "docs2"))
    renamed = site(crm2, "crm", redirects=[crm]), site(docs, "docs")
    with Sites(tokens={token: "write"}) as sites:
        control, (first, second), proxies = sites.control, sites.hosts[:2], sites.proxies
        old_port = start_application("v1")
        announce(first, "cart", old_port, "--tag", "v1")
        run_service(first, "blog", "--tag", "v1")
        run_service(control, "crm")
        for service in "shop", "crm", "docs":
            run_service(first, service)
        apply(control, OPEN_SHOP, site(CART, "cart"), site(BLOG, "blog"), site(crm, "crm"), site(docs2, "docs", redirects=[docs]))
        run_ok(control, "split blog v1=100")
        back_up(control)
        run_ok(control, "split cart v1=100")
        run_ok(control, "split blog --clear")
        for name in crm, docs2:
            run_ok(control, "site delete", name, "--force")
        force(control, CLOSED_SHOP, *renamed)
        restore(control)
        problem = await_problem(control, "h0-nginx", "h1-nginx")
        for host in first, second:
            until(f"{host.name} has rejoined", lambda: host.name in control.members() and host.is_healthy(), 60)
        until("the instances are listed", lambda: str(old_port) in first.cli("services cart").stdout)

        # Only nginx has the split of cart, and only the cluster has the split of blog.
        added = second.cli("announce cart", start_application("v2"), "--tag", "v2", "--wait-healthy")
        assert added.returncode == 0 and "the split of cart" in added.stderr, added
        for command in ("drain cart",), ("withdraw cart",), ("announce cart", old_port, "--tag", "v2"):
            refused = first.cli(*command)
            assert refused.returncode == 1 and "the split of cart" in refused.stderr and "--force" in refused.stderr, refused
        run_ok(first, "announce cart", old_port, "--tag", "v1")
        assert responses(proxies, CART) == {"200 v1 /"}
        run_service(second, "blog", "--tag", "v2", name="v2")
        forced = first.cli("withdraw blog --force")
        assert forced.returncode == 0 and "the split of blog" in forced.stderr and "unavailable" not in forced.stderr, forced
        added = second.cli("announce blog", start_application("v2"), "--tag", "v2", "--wait-healthy")
        assert added.returncode == 0 and "unavailable" not in added.stderr and "no requests" not in added.stdout, added
        assert responses(proxies, BLOG) == {"200 v2 /"}

        # A site counts only if the two sets of rules disagree about its services.
        refused = first.cli("drain crm")
        assert refused.returncode == 1 and f"the site {crm}" in refused.stderr, refused
        assert call_api(sites, token, "POST", "/services/crm/drain") == 409
        assert call_api(sites, token, "POST", "/services/crm/drain?force=true") == 200
        run_ok(first, "drain shop")
        machine = first.cli("drain")
        assert machine.returncode == 0 and "the split of cart" in machine.stderr and "of blog" not in machine.stderr, machine
        run_ok(first, "undrain --all")

        keep = re.findall("`hivemind (.*?)`", problem.split("To use the restored rules")[0])
        assert keep == [f"site delete {docs2}", "site apply FILE", "split blog --clear", "split cart v1=100"], problem
        for command in keep:
            if command == "site apply FILE":
                apply(control, CLOSED_SHOP, *renamed)
            else:
                done = control.cli(command)
                assert done.returncode == 0 and "changed nothing" not in done.stdout, done
            assert {response[:3] for response in responses(proxies, crm)} == {"308"}, command
            assert responses(proxies, crm2) == {"200 crm /"} and responses(proxies, docs) == {"200 docs /"}, command
        assert not find_problem(control)
        assert "changed nothing" in control.cli("split cart v1=100").stdout
        run_ok(first, "drain crm")
        refused = first.cli("drain cart")
        assert refused.returncode == 1 and "previews, use --force" in refused.stderr, refused


def test_sites_that_only_redirect_are_restored_and_kept():
    def redirect(name, version):
        return {"name": name, "redirect": f"https://{version}.example"}

    with Sites() as sites:
        control, proxies = sites.control, sites.proxies
        apply(control, redirect(SHOP, "v1"), redirect(BLOG, "v1"))
        back_up(control)
        apply(control, redirect(SHOP, "v2"), redirect(WIKI, "v2"))
        restore(control)
        problem = await_problem(control, "h0-nginx", "h1-nginx")
        assert SHOP in problem and WIKI in problem and BLOG not in problem, problem
        assert responses(proxies, SHOP) == responses(proxies, WIKI) == {"308 https://v2.example/"}
        assert responses(proxies, BLOG) == {"308 https://v1.example/"}

        assert "2 changed" in apply(control, redirect(SHOP, "v1"), redirect(WIKI, "v2"))
        assert responses(proxies, SHOP) == {"308 https://v1.example/"} and responses(proxies, WIKI) == {"308 https://v2.example/"}
        assert not find_problem(control)


def read_statuses(proxies, name, source="127.0.0.1"):
    return {response[:3] for response in responses(proxies, name, source=source)}


def test_a_restore_neither_ends_nor_revives_a_pause():
    with Sites() as sites:
        control, host, proxies = sites.control, sites.hosts[0], sites.proxies
        for service in "shop", "blog", "cart":
            run_service(host, service)
        apply(control, OPEN_SHOP, site(BLOG, "blog"), site(CART, "cart"))
        run_ok(control, "pause blog")
        back_up(control)
        run_ok(control, "resume blog")
        run_ok(control, "pause shop --for 4h", "--except", OFFICE, "--message", "It's noon")
        run_ok(control, "pause cart --for 1s")
        run_service(host, "wiki")  # the restored cluster will know nothing of this service
        run_ok(control, "pause wiki")
        run_ok(host, "withdraw wiki --force")
        notes = restore(control)
        assert "nginx keeps the sites, splits and pauses" in notes and "Repeat `hivemind pause`" not in notes, notes

        await_problem(control, "h0-nginx", "h1-nginx")
        proxies[0].stop()
        proxies[0].start()
        until("both nodes follow the cluster", lambda: "2 of 2" in try_apply(control, OPEN_SHOP).stdout)
        sites.expect("200 blog /", BLOG)
        sites.expect("200 shop /", SHOP, "/", OFFICE)
        assert read_statuses(proxies, SHOP) == read_statuses(proxies, CART) == {"503"}

        # An undecided pause does not hold up a deployment.
        until("the host has rejoined", lambda: host.name in control.members() and host.is_healthy(), 60)
        wait_until_applied(control, host)
        run_ok(host, "drain shop")
        run_ok(host, "undrain shop")
        sites.expect("200 shop /", SHOP, "/", OFFICE)

        problem = json.loads(find_problem(control))["what"]
        keep, revert = (re.findall("`hivemind (.*?)`", part) for part in problem.split("To use the restored rules"))
        assert [command.split()[:2] for command in keep] == [["resume", "blog"], ["pause", "cart"], ["pause", "shop"], ["pause", "wiki"]], problem
        assert revert[0].startswith("pause blog --for ") and revert[1:] == ["resume cart", "resume shop", "resume wiki"], problem
        for command in keep[0], "resume cart", *keep[2:]:
            output = run_ok(control, *shlex.split(command))
            assert "2 of 2" in output and "changed nothing" not in output, output
        assert read_statuses(proxies, BLOG) == read_statuses(proxies, CART) == read_statuses(proxies, SHOP, OFFICE) == {"200"}
        assert read_statuses(proxies, SHOP) == {"503"}
        assert {pause["service"]: pause["message"] for pause in control.json("pause")} == {"shop": "It's noon", "wiki": ""}
        assert not find_problem(control)


def await_saved_restriction(proxy):
    until("the copy is saved", lambda: any(OFFICE.encode() in file.read_bytes() for file in (proxy.dir / "state").rglob("*rules")))


def test_a_new_nginx_inherits_the_rules_of_a_survivor():
    with Sites() as sites:
        control, host, (survivor, lost) = sites.control, sites.hosts[0], sites.proxies
        for service in "shop", "blog":
            run_service(host, service)
        run_service(host, "cart", "--tag", "v1", name="v1")
        run_service(sites.hosts[1], "cart", "--tag", "v2", name="v2")
        apply(control, OPEN_SHOP, site(BLOG, "blog"), site(CART, "cart"))
        back_up(control)
        run_ok(control, "split cart v1=100")
        run_ok(control, "pause blog")
        apply(control, CLOSED_SHOP)
        await_saved_restriction(survivor)
        for proxy in survivor, lost:
            proxy.stop()
        restore(control)

        def check_inherited_rules(proxy):
            until("the shop is served", lambda: proxy.get(SHOP) == "200 shop /", 60)
            until("the cart is served", lambda: proxy.get(CART).startswith("200"), 60)
            assert responses([proxy], SHOP, "/admin") == {"403"}
            assert responses([proxy], CART) == {"200 v1 /"}
            assert read_statuses([proxy], BLOG) == {"503"}

        with GeneratedProxy(sites.cluster, "early", control.port) as early:
            until("nginx does not wait for a report", lambda: early.get(SHOP, "/admin") == "200 shop /admin", 60)
            early.reload_with({})
            survivor.start()
            until("the late report applies", lambda: early.get(SHOP, "/admin") == "403", 60)
            check_inherited_rules(early)
            await_problem(control, "early")
            survivor.stop()
            with GeneratedProxy(sites.cluster, "late", control.port) as late:
                assert late.get(SHOP, "/admin") == "403"
                check_inherited_rules(late)
                until("the decision is applied", lambda: try_apply(control, OPEN_SHOP, options=["--force"]).returncode == 0, 60)
                until("both nodes follow it", lambda: responses([early, late], SHOP, "/admin") == {"200 shop /admin"})
                assert read_statuses([early, late], BLOG) == {"503"}


@pytest.mark.full
def test_the_previous_release_reads_the_copy_of_inherited_rules():
    previous = previous_release.build()
    namespaces.enter()
    with Cluster() as cluster:
        port, = free_ports(1)
        control = cluster.add("c1", port, "control, host", "control: {bootstrap: true, unresponsive_grace: 8s}\n")
        control.program = previous / "bin/hivemind"
        until("c1 is ready", control.start().is_healthy)
        with GeneratedProxy(cluster, "survivor", port, previous / "nginx/ngx_hivemind.so"):
            run_service(control, "shop")
            apply(control, OPEN_SHOP)
            back_up(control)
            apply(control, CLOSED_SHOP)
            restore(control)
            await_problem(control, "survivor")
        with GeneratedProxy(cluster, "heir", port) as heir:
            assert heir.get(SHOP, "/admin") == "403"
            await_saved_restriction(heir)
            heir.stop()
            heir.values["module"] = previous / "nginx/ngx_hivemind.so"
            heir.start()
            until("a site is declared", lambda: try_apply(control, site(BLOG, "blog")).returncode == 0, 60)
            until("nginx has a new table", lambda: heir.get(BLOG) == "502", 60)
            assert responses([heir], SHOP, "/admin") == {"403"}


@pytest.mark.full
@pytest.mark.parametrize("restores_with_previous", [True, False])
def test_pauses_follow_the_restored_state_in_a_mixed_cluster(restores_with_previous):
    """A control node of the previous release could not end a pause that nginx keeps."""
    old_program = previous_release.build() / "bin" / "hivemind"
    namespaces.enter()
    with Cluster() as cluster:
        first, second = free_ports(2)
        control = cluster.add("c1", first, "control", "control: {bootstrap: true, unresponsive_grace: 8s}\n")
        host = cluster.add("h1", second, "host", f"join: ['127.0.0.1:{first}']\n")
        control.program = host.program = old_program
        for node in control, host:
            until(f"{node.name} is ready", node.start().is_healthy)
        with GeneratedProxy(cluster, "front", first) as proxy:
            for service in "shop", "blog":
                run_service(host, service)
            apply(control, OPEN_SHOP, site(BLOG, "blog"))
            run_ok(control, "pause blog")
            back_up(control)
            run_ok(control, "resume blog")
            run_ok(control, "pause shop")
            apply(control, CLOSED_SHOP)
            control.program = old_program if restores_with_previous else HIVEMIND
            assert "Repeat `hivemind pause`" in restore(control)

            problem = await_problem(control, "front")
            assert SHOP in problem and "the pause of" not in problem, problem
            until("the pauses of the backup apply", lambda: (proxy.get(SHOP)[:3], proxy.get(BLOG)[:3]) == ("200", "503"))
            assert responses([proxy], SHOP, "/admin") == {"403"}
            run_ok(control, "pause shop")
            run_ok(control, "resume blog")
            assert (read_statuses([proxy], SHOP), read_statuses([proxy], BLOG)) == ({"503"}, {"200"})


@pytest.mark.full
def test_an_nginx_from_before_the_backup_adopts_its_restrictions_and_its_split_hides_a_preview():
    with Sites() as sites:
        control, (stale, current) = sites.control, sites.proxies
        run_service(sites.hosts[0], "shop")
        run_service(sites.hosts[1], "cart", "--tag", "v1", name="v1")
        apply(control, OPEN_SHOP, site(CART, "cart"))
        until("the copy is saved", lambda: any(SHOP.encode() in file.read_bytes() for file in (stale.dir / "state").rglob("*rules")))
        stale.stop()
        until("the restriction is applied", lambda: try_apply(control, CLOSED_SHOP).returncode == 0, 60)
        run_ok(control, "split cart v1=100")
        run_service(sites.hosts[0], "cart", "--tag", "v2", name="v2")
        back_up(control)
        sites.hosts[1].kill()
        restore(control)
        stale.start()
        until("the restriction of the backup applies", lambda: stale.get(SHOP, "/admin") == "403", 60)
        sites.expect("200 shop /", SHOP)
        until("the host of v1 is removed", lambda: "h1" not in control.members(), 60)
        until("v1 gets no request", lambda: responses((stale, current), CART) == {"502"}, 60)
        assert not find_problem(control)


@pytest.mark.full
def test_voters_of_the_previous_release_replicate_the_marker_and_the_decisions():
    old_program = previous_release.build() / "bin" / "hivemind"
    namespaces.enter()
    with Cluster() as cluster:
        first, *ports = free_ports(4)
        joins = f"join: {[f'127.0.0.1:{port}' for port in (first, *ports[:2])]}\n"
        control = cluster.add("c1", first, "control", "control: {bootstrap: true, unresponsive_grace: 8s}\n")
        host = cluster.add("h1", ports[2], "host", joins)
        control.program = host.program = old_program  # the host holds the cluster at its level
        for node in control, host:
            until(f"{node.name} is ready", node.start().is_healthy)
        with GeneratedProxy(cluster, "front", first) as proxy:
            run_service(host, "shop")
            apply(control, OPEN_SHOP)
            back_up(control)
            apply(control, CLOSED_SHOP)
            control.program = HIVEMIND
            restore(control)
            await_problem(control, "front")
            voters = [cluster.add(f"c{number}", port, "control", joins) for number, port in enumerate(ports[:2], 2)]
            for voter in voters:
                voter.program = old_program
                voter.start()
            until("there are three voters", lambda: control.facts().get("control.voters") == "3", 90)

            # nginx now loads its records from the previous release.
            control.stop()
            until("the previous release leads", lambda: voters[0].leader() in ("c2", "c3"), 60)
            proxy.stop()
            proxy.start()
            until("nginx follows that leader", lambda: "1 of 1" in try_apply(voters[0], site(f"other.{SHOP}", "other")).stdout, 60)
            await_problem(voters[0], "front")
            assert responses([proxy], SHOP, "/admin") == {"403"}
            until("c1 is ready", control.start().is_healthy, 60)
            force(control, OPEN_SHOP)
            assert responses([proxy], SHOP, "/admin") == {"200 shop /admin"}
            wait_until_applied(control, *voters)
