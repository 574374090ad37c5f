"""Tests membership changes and failures in a federation of three data centers, each a cluster with its own key."""

import concurrent.futures
import contextlib
import pathlib
import re
import signal
import subprocess
import tempfile
import time

import pytest

import metrics_table
from cluster import until
from federation_cluster import PORT, assert_output, site, three
from secure import voters

pytestmark = [pytest.mark.slow, pytest.mark.namespaces("net")]


def test_list_changes_need_the_approval_of_every_dc():
    """The list changes by the yes of all, and without it nothing changes."""
    with three() as (ber, sto, dc1):
        for dc in (ber, sto, dc1):
            until("all have their state", lambda dc=dc: dc.rows() == {"dc-0": "standalone"})
        assert_output(ber.dc("add", "sto"), "NAME,ADDRESS,PORT", 1)
        assert_output(ber.dc("add", site("me", ber), "--as", "ber"), "is this cluster itself", 1)
        assert_output(ber.dc("add", "x,::1,1"), "x does not respond at [::1]:1", 1)  # at once, as without a route
        until("all three vote", lambda: ber.node().facts().get("control.voters") == "3", 30)
        lowest = min(ber.node().json("members", "--all")["members"], key=lambda member: member["id"])["name"]
        assert_output(sto.dc("add", site("ber", ber, int(lowest[1])), "--as", "sto"), "(list version 2): sto, ber")
        until("sto has the list", lambda: sto.rows() == {"ber": "member", "sto": "member"})
        # Several nodes begin a change at once: one does, and the others are told at once.
        for _ in range(10):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                output = list(pool.map(lambda node: node.cli("dc add", f"nobody,{dc1.namespaces[0].address},1").stderr,
                                       ber.nodes.values()))
            assert not any("control plane" in text for text in output), output
        assert_output(sto.dc("add", site("BER", dc1)), "ber is already a member", 1)
        assert_output(sto.dc("add", site("dc-1", dc1)), "(list version 3): sto, ber, dc-1")
        everybody = {"ber": "member", "sto": "member", "dc-1": "member"}
        for dc in (ber, sto, dc1):
            until("all have the list", lambda dc=dc: dc.rows() == everybody)
        assert_output(dc1.dc("add", site("x", ber)), "already in a federation", 1)
        # The acting node of ber dies: another one goes on.
        ber.nodes[lowest].signal(signal.SIGSTOP)  # as a machine that is gone: nobody refuses connections
        # A DC that is dead cannot agree, and is only removed as lost.
        sto.node().kill()
        silent = []
        until("sto is silent for some time", lambda: silent.append(
            {row["name"]: row["unreachable_s"] for row in dc1.node().json("dc list")}) or silent[-1]["sto"] >= 4)
        assert not any(row["ber"] for row in silent), "its other nodes answer"
        ber.nodes[lowest].kill()
        until("so does ber find", lambda: ber.rows().get("sto") == "unreachable")
        text = ber.node().cli("metrics").stdout
        assert "hivemind_dc_unreachable 1" in text and metrics_table.check(text)
        assert_output(ber.node().cli("doctor"), "dc sto: no response", 1)
        # The refusal of dc-1's change may have gone to the node that was paused: its promise ends by itself.
        until("sto cannot agree", lambda: "sto does not respond" in ber.dc("remove", "sto").stderr, 40)
        assert_output(ber.dc("remove", "sto", "--lost"), "(list version 1003): ber, dc-1")
        until("dc-1 has learned of the removal", lambda: "sto" not in dc1.rows())
        # It returns, hears that it was removed, and can come in again.
        next(iter(sto.nodes.values())).start()
        until("sto has learned that it was removed",
              lambda: "(list version 1004): ber, dc-1, sto" in dc1.dc("add", site("sto", sto)).stdout)
        until("sto has the list", lambda: len(sto.rows()) == 3)
        assert_output(sto.dc("leave"), "has left the federation")
        until("it has left", lambda: list(sto.rows().values()) == ["standalone"])
        until("ber has learned of the change", lambda: len(ber.rows()) == 2)
        # The others are gone: it leaves without them, and stays out when they return with their old list.
        assert_output(ber.dc("add", site("sto", sto)), "list version 1006")
        until("sto has the list", lambda: len(sto.rows()) == 3)
        gone = [node for dc in (ber, dc1) for node in dc.nodes.values() if node.alive()]
        for node in gone:
            node.signal(signal.SIGSTOP)
        assert_output(sto.dc("remove", "ber", "dc-1", "--lost"), "`hivemind dc leave --lost`", 1)
        assert_output(sto.dc("leave", "--lost"), "has left the federation")
        for node in gone:
            node.signal(signal.SIGCONT)
        until("they see that", lambda: ber.rows().get("sto") == dc1.rows().get("sto") == "elsewhere")
        # It blocks changes without --lost. Their refusals say what to do, and change nothing there.
        # A refusal can overtake the promise of another data center, which then lasts 30 seconds (federation.md).
        for dc, *words in (ber, "add", site("new", sto)), (ber, "remove", "sto"), (dc1, "leave"):
            output = until("no other change is under way", lambda dc=dc, words=words: next(
                (text for text in [dc.dc(*words).stderr] if "change by" not in text), None), 40)
            assert "`hivemind dc remove sto --lost`" in output, output
        assert sto.rows() == {"sto": "standalone"}
        until("it is off the list", lambda: "(list version 2006): ber, dc-1" in ber.dc("remove", "sto", "--lost").stdout, 40)
        until("it can come in again", lambda: "ber, dc-1, sto" in ber.dc("add", site("sto", sto)).stdout)
        until("sto has the list", lambda: len(sto.rows()) == 3)


def test_two_dcs_reconnect_after_both_have_moved():
    """At the same time, so that neither can tell the other."""
    with three(1) as (ber, sto, _other):
        until("ber has its state", lambda: "dc-0" in ber.rows())
        assert_output(ber.dc("add", site("sto", sto), "--as", "ber"), "sto is a member")
        until("sto has the list", lambda: len(sto.rows()) == 2)
        for dc in ber, sto:
            dc.node().stop()
        for dc, address in (ber, "10.9.0.101"), (sto, "10.9.0.102"):
            node = dc.nodes["c0"]
            node.file.write_text(node.text.replace(dc.namespaces[0].address, address))
            dc.namespaces[0].move(address)
            node.start()
        until("they do not hear each other", lambda: ber.rows().get("sto") == sto.rows().get("ber") == "unreachable")
        assert_output(ber.node().cli("doctor"), "hivemind dc add sto,ADDRESS,9610", 1)
        assert_output(ber.dc("add", site("sto", sto)), "address was updated")
        until("both answer", lambda: ber.rows().get("sto") == sto.rows().get("ber") == "member")


def test_a_partitioned_node_does_not_represent_its_dc():
    """It still reaches the other DC. By its old members it is the one that decides, and it is asked first."""
    text = "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\nservices: [{name: web, port: 80}]\n"
    with three(3, [text] * 2, roles="control, dc, dns, host") as (ber, sto):
        def offered(node, by):
            return set(re.findall(rf"^_{by}.shop .* (\S+)$", node.cli("dns list", "example").stdout, re.MULTILINE))

        until("all vote", lambda: len(voters(ber.node())) == 3)
        (_, lost), *others = sorted(zip(ber.nodes.values(), ber.namespaces), key=lambda one: one[0].facts()["id"])
        until("sto is added", lambda: "list version 2" in ber.dc("add", site("sto", sto), "--as", "ber").stdout)
        for dc in ber, sto:
            until("it is a GIP", lambda dc=dc: dc.dc("gip", "add", "shop.example", "--service", "web").returncode == 0)
        until("both offer", lambda: len(offered(sto.node(), "ber")) == 3 and offered(others[0][0], "sto"))
        for _, netns in others:
            netns.lose(lost)
            lost.lose(netns)
        sto.node().cli("drain")
        until("the quorum hears of sto", lambda: not offered(others[0][0], "sto"), 40)
        wrong_at = [time.monotonic()]

        def is_steady():
            if offered(sto.node(), "ber") != {netns.address for _, netns in others}:
                wrong_at[0] = time.monotonic()
            return time.monotonic() > wrong_at[0] + 12  # offers are repeated every 10 s
        until("sto keeps the offers of the quorum", is_steady, 50)


def test_a_lost_offer_is_repeated_without_a_quorum():
    text = "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\n"
    with three(3, [text] * 2, roles="control, dc, dns, host") as (ber, sto):
        receiver = sto.node()

        def is_offered():
            return "_ber.shop" in receiver.cli("dns list", "example").stdout

        until("all vote", lambda: len(voters(ber.node())) == 3)
        decider, *others = sorted(ber.nodes.values(), key=lambda node: node.facts()["id"])
        until("sto is added", lambda: "list version 2" in ber.dc("add", site("sto", sto), "--as", "ber").stdout)
        for dc in ber, sto:
            until("it is a GIP", lambda dc=dc: dc.dc("gip", "add", "shop.example", "--service", "web").returncode == 0)
        decider.cli("announce", "web", "80")
        until("ber offers it", is_offered)
        for node in *others, receiver:
            node.kill()
        decider.cli("withdraw", "web", "--timeout", "2s")
        until("sto is back", receiver.start().is_healthy)
        until("sto hears of that", lambda: not is_offered())
        # Two changes come at once, of which the second takes the first back.
        receiver.process.send_signal(signal.SIGSTOP)
        decider.cli("announce", "web", "80", "--timeout", "200ms")
        decider.cli("withdraw", "web", "--timeout", "200ms")
        receiver.process.send_signal(signal.SIGCONT)
        offered_at = [time.monotonic()]

        def stays_withdrawn():
            offered_at[0] = time.monotonic() if is_offered() else offered_at[0]
            return time.monotonic() > offered_at[0] + 2
        until("the second counts", stays_withdrawn)


def test_a_site_fails_over_although_its_service_is_healthy():
    text = "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\n"
    with three(1, [text] * 2, roles="control, dc, dns, host") as (ber, sto):
        def expect_answer(dc):
            pattern = rf"IN A {re.escape(dc.namespaces[0].address)}\b"
            until(f"the answer is {pattern}", lambda: re.search(pattern, ber.node().cli("dns query", "shop.example", "A").stdout))

        until("sto is added", lambda: "list version 2" in ber.dc("add", site("sto", sto), "--as", "ber").stdout)
        for dc in ber, sto:
            assert dc.node().cli("announce", "web", "80", "--vhost", "shop.example", "--tag", "v1").returncode == 0
            until("it is a GIP", lambda dc=dc: dc.dc("gip", "add", "shop.example", "--service", "web").returncode == 0)
        assert ber.node().cli("announce", "web", "81", "--vhost", "beta.example", "--tag", "v2").returncode == 0
        expect_answer(ber)
        assert ber.node().cli("split", "web", "v2=100", "--force").returncode == 0
        expect_answer(sto)
        until("the offer is withdrawn", lambda: "_ber.shop" not in sto.node().cli("dns list", "example").stdout)
        assert ber.node().cli("split", "web", "--clear").returncode == 0
        expect_answer(ber)

        # A declared site fails over while no instance matches it, and needs no --vhost.
        file = ber.node().dir / "sites.json"
        file.write_text('{"sites": [{"name": "shop.example", "service": "web", "allow": "any"}]}')
        assert ber.node().cli("site apply", file).returncode == 0
        assert ber.node().cli("withdraw", "web", "80").returncode == 0
        expect_answer(sto)
        assert ber.node().cli("announce", "web", "80").returncode == 0
        expect_answer(ber)


def test_a_revoked_node_does_not_represent_its_dc():
    with three(3, ["", ""]) as (ber, sto):
        until("all vote", lambda: len(voters(ber.node())) == 3)
        until("sto is added", lambda: "list version 2" in ber.dc("add", site("sto", sto), "--as", "ber").stdout)
        revoked, *others = sorted(ber.nodes.values(), key=lambda node: node.name == node.leader())
        until("it is out", lambda: others[0].cli("revoke", revoked.name, "--yes").returncode == 0)
        until("it knows", lambda: "has revoked" in revoked.cli("status").stdout)
        for node in others:
            node.kill()
        last_reachable_at = [time.monotonic()]

        def stays_silent():
            last_reachable_at[0] = last_reachable_at[0] if "unreachable" in sto.rows()["ber"] else time.monotonic()
            return time.monotonic() > last_reachable_at[0] + 4
        until("ber is silent", stays_silent)


def test_an_unresponsive_dc_is_detected_after_many_other_names():
    with three(1) as (ber, sto, osl):
        for number in range(100):
            until("it fails", lambda n=number: "does not respond" in ber.dc("add", f"x{n},{sto.namespaces[0].address},1", "--as", "ber").stderr)
        until("sto is added", lambda: "list version 2" in ber.dc("add", site("sto", sto), "--as", "ber").stdout)
        until("osl is added", lambda: "list version 3" in ber.dc("add", site("osl", osl)).stdout)
        sto.node().kill()
        until("it is silent", lambda: "unreachable" in ber.rows()["sto"])


def test_a_change_that_loses_its_quorum_reports_its_true_outcome():
    """All have agreed to a change, but the cluster that asked them cannot commit it in time."""
    with three() as (ber, sto, dc1), concurrent.futures.ThreadPoolExecutor() as pool:
        until("all three vote", lambda: ber.node().facts().get("control.voters") == "3", 30)
        assert_output(ber.dc("add", site("sto", sto), "--as", "ber"), "list version 2")
        assert_output(ber.dc("add", site("dc-1", dc1)), "list version 3")
        requester, *others = ber.nodes.values()
        sto.node().signal(signal.SIGSTOP)
        start = time.monotonic()
        output = pool.submit(requester.cli, "dc remove", "dc-1")
        until("the change is planned", lambda: "candidate-review" in others[0].cli("dc list").stdout)
        for node in others:
            node.signal(signal.SIGSTOP)
        sto.node().signal(signal.SIGCONT)
        until("the time for a change is over", lambda: time.monotonic() > start + 10.5)
        for node in others:
            node.signal(signal.SIGCONT)
        assert "(list version 4): ber, sto" in output.result().stdout or "nothing was changed" in output.result().stderr, output.result()
        until("the change is over", lambda: set(requester.json("dc list")[i]["state"] for i in (0, 1)) == {"member"})


def test_states_block_address_changes():
    """The states invited and candidate-review block VIP and GIP commands until the stored deadline."""
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        text = ("vip: {command: /bin/true}\nservices: [{name: web, port: 80, check: {none: true}}]\n"
                "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\n")
        ber, sto, osl = stack.enter_context(three(1, [text] * 3, roles="control, dc, dns, host, vip"))
        member, candidate = ber.node(), osl.node()
        add_vip = ("vip add", "203.0.113.9", "--service", "web")
        add_gip = ("dc gip add", "new.example", "--service", "web")

        def assert_blocked(node, state, *command):
            result = node.cli(*command)
            assert_output(result, f"state {state}", 1)
            assert re.search(r"deadline \d{4}-\d\d-\d\dT", result.stderr), result

        until("sto is added", lambda: ber.dc("add", site("sto", sto), "--as", "ber").returncode == 0)
        until("sto is a member", lambda: sto.rows().get("sto") == "member")
        for node in (member, candidate):
            for address in ("203.0.113.1", "203.0.113.2"):
                until("the VIP is added", lambda n=node, a=address: n.cli("vip add", a, "--service", "web").returncode == 0)
        assert_output(ber.dc("gip", "add", "shop.example", "--service", "web"), "is a GIP")

        # sto cannot vote, so the change stays undecided.
        sto.node().signal(signal.SIGSTOP)
        pool.submit(ber.dc, "add", site("osl", osl))
        until("osl is invited", lambda: "invited" in osl.rows().values())
        for command in (add_vip, ("vip remove", "203.0.113.1"), ("vip move", "203.0.113.1", "c0"),
                        add_gip, ("dc gip remove", "shop.example")):
            assert_blocked(member, "candidate-review", *command)
        for command in (("dc drain",), ("dc undrain",), ("vip list",), ("dc gip list",)):
            assert member.cli(*command).returncode == 0, command
        member.kill()  # ber can no longer end the invitation
        assert_blocked(candidate, "invited", *add_vip)
        assert_blocked(candidate, "invited", *add_gip)
        assert candidate.cli("vip move", "203.0.113.1", "c0").returncode == 0
        assert candidate.cli("vip remove", "203.0.113.2").returncode == 0

        # Without role dc the record stays unchanged, and only its deadline ends the block.
        candidate.stop()
        candidate.file.write_text(re.sub("^dc: .*$", "", candidate.text.replace("control, dc,", "control,"), flags=re.MULTILINE))
        candidate.start()
        until("the state is still enforced", lambda: "state invited" in candidate.cli(*add_vip).stderr)
        until("the deadline passes", lambda: candidate.cli(*add_vip).returncode == 0, 40)

        # A restart does not extend the state.
        member.start()
        until("the review is over", lambda: ber.rows().get("ber") == "member", 15)
        until("commands are accepted", lambda: member.cli(*add_gip).returncode == 0)


@pytest.mark.large
def test_a_name_fails_over_to_another_dc_while_its_service_is_unhealthy():
    """A name leads to another data centre while its service is not healthy in this one."""
    with contextlib.ExitStack() as stack:
        command = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())) / "move-ip"
        output = command.with_suffix(".said")
        output.write_text("")
        command.write_text(f'#!/bin/sh\necho "$VIP_ADDRESS $VIP_SERVICE $VIP_INTERFACE" > {output}\n')
        command.chmod(0o755)
        broken = command.with_suffix(".broken")
        texts = [f"vip: {{command: {command}}}\nservices: [{{name: api, port: 80, check: {{command: 'test ! -e {broken}', interval: 200ms}}}}]\n"
                 f"dns: {{listen: ['127.0.0.1:5353'], zones: [{{name: example, nameservers: {{{servers}}}}}], "
                 "filters: [{near: {clients: {sto: [127.0.0.2/32], stone: [127.0.0.3/32]}}}]}\n"
                 for servers in ("ns1: 10.9.0.1, ns2: 10.9.0.4", "ns1: 10.9.0.1, ns2: 10.9.0.4", "ns3: 10.9.0.7")]
        ber, sto, dc1 = stack.enter_context(three(1, texts, roles="control, dc, dns, host, vip"))

        def answers(dc, *addresses):
            done = dc.node().cli("dns query", "shop.example", "A", "--format", "json")
            return all(address in done.stdout for address in addresses) and done.stdout.count("203.0") == len(addresses)

        for dc in (ber, sto, dc1):
            until("all have their state", lambda dc=dc: dc.rows() == {"dc-0": "standalone"})
        assert_output(ber.dc("gip", "add", "shop.example", "--service", "web"), "require a federation", 1)
        assert_output(ber.dc("add", site("sto", sto), "--as", "ber"), "list version 2")
        for number, dc in enumerate((ber, sto, dc1), 1):
            if dc is dc1:
                assert_output(ber.dc("add", site("dc-1", dc1)), "list version 3")
                until("it is told soon what the others offer",
                      lambda: [row["gips"] for row in dc1.node().json("dc list")] == [1, 1, 0], 4)
            until("it is a member", lambda dc=dc: len(dc.rows()) >= 2)
            dc.node().cli("announce", "web", "80")
            options = ["--address", f"203.0.113.{number}"]
            if dc is sto:  # a VIP, which a command moves: so it is in no network of the machine
                assert_output(dc.node().cli("vip add", "203.0.113.2", "--service", "web"), "203.0.113.2 is on c0")
                until("the command has run", lambda: output.read_text() == "203.0.113.2 web eth0\n")
                options = []
            assert_output(dc.dc("gip", "add", "shop.example", "--service", "web", *options), "shop.example is a GIP")
            until("it answers for itself", lambda dc=dc, number=number: answers(dc, f"203.0.113.{number}"))
        for name in "shop.test", "$(reboot).example":
            assert_output(ber.dc("gip", "add", name, "--service", "web"), "in any zone", 1)
        assert_output(ber.dc("gip", "add", "web.example", "--service", "web", "--address", "203.0.113.1,203.0.113.300"),
                      "invalid address '203.0.113.300'", 1)
        assert_output(ber.dc("gip", "add", "web.example", "--service", 'we"b'), "not a valid service name", 1)
        assert_output(ber.dc("gip", "add", "web.example", "--service", "api"), "already the DNS name of service web", 1)
        for wrong in "127.0.0.1", ",".join(f"203.0.113.{i}" for i in range(1, 18)):
            assert_output(ber.dc("gip", "add", "web.example", "--service", "web", "--address", wrong), "up to 16 addresses", 1)
        assert_output(dc1.dc("gip", "add", "web.example", "--service", "web", "--address", "10.9.0.1"), "is a GIP")
        found = until("ber knows all offers", lambda: next(filter(
            lambda text: "zone example" in text and "10.9.0.1, which" in text, [ber.node().cli("doctor").stdout]), None))
        assert "this data center and dc-1" in found and "and sto" not in found, found
        assert "dc typo: this data center is listed in `dc.near`" in found and "dc stone: listed in the `near` filter" in found and "dc sto: " not in found, found
        # The GIP web.example comes before the service of that name.
        message = dc1.node().cli("announce", "web", "80").stderr + dc1.node().cli("dns list", "example").stdout
        assert "not served" not in message.lower(), message
        def near_sto(name="shop.example"):
            return subprocess.run([*ber.node().inside, "dig", "+short", "-b", "127.0.0.2", "@127.0.0.1", "-p", "5353", name],
                                  capture_output=True, text=True, check=False).stdout.split()
        until("who is near sto gets its answer", lambda: near_sto() == ["203.0.113.2"])
        assert answers(ber, "203.0.113.1") and near_sto("web.example") == ["10.9.0.1"], "others, and other names, do not"
        assert_output(ber.node().cli("vip add", "203.0.113.2", "--service", "web"), "203.0.113.2 is on c0")
        until("an address that leads to a machine here is not used", lambda: near_sto() == ["203.0.113.1"])
        assert_output(ber.node().cli("vip remove", "203.0.113.2"), "removed VIP")
        until("it is used again", lambda: near_sto() == ["203.0.113.2"])
        # A release that is broken everywhere: the name keeps addresses, as that of the service does.
        for dc, service in ((ber, "api"), (sto, "api"), (dc1, "no-api")):
            assert_output(dc.dc("gip", "add", "app.example", "--service", service), "app.example is a GIP")

        def app(dc):
            return re.findall(r"^app\S* \d+ IN A (\S+)", dc.node().cli("dns query", "app.example", "A").stdout, re.MULTILINE)
        everywhere = [[dc.namespaces[0].address] for dc in (ber, sto, sto)]  # dc1 has no instance of its own
        until("each answers for itself", lambda: [app(dc) for dc in (ber, sto, dc1)] == everywhere)
        offered = [row["gips"] for row in ber.node().json("dc list")]
        broken.touch()
        until("nobody offers it", lambda: [row["gips"] + (row["name"] != "dc-1")
                                                    for row in ber.node().json("dc list")] == offered)
        until("each answers for itself again", lambda: [app(dc) for dc in (ber, sto, dc1)] == everywhere)
        broken.unlink()
        for dc in (ber, sto, dc1):
            assert_output(dc.dc("gip", "remove", "app.example"), "app.example")
        for dc in (ber, sto):
            assert_output(dc.dc("gip", "add", "example", "--service", "web", "--address", f"203.0.113.{1 + (dc is sto)}"), "example is a GIP")
        until("so does the zone's own name", lambda: near_sto("example") == ["203.0.113.2"])
        for dc in (ber, sto):
            assert_output(dc.dc("gip", "remove", "example"), "removed GIP")
        assert_output(ber.node().cli("dns add", "example", "plain", "60", "TXT", "no-address"), "committed")
        assert_output(ber.dc("gip", "add", "plain.example.", "--service", "wbe"), "wbe has no healthy instance")
        assert_output(ber.dc("gip", "add", "plain.example.", "--service", "web"), "plain.example is a GIP\n")
        until("a name without an address in the zone gets the service's hosts",
              lambda: "10.9.0.1" in ber.node().cli("dns query", "plain.example", "A").stdout)
        subprocess.run([*ber.node().inside, "ip", "address", "add", "2001:db8::1/64", "dev", "eth0", "nodad"], check=True)
        assert_output(ber.node().cli("vip add", "2001:db8::100", "--service", "web"), "is on c0")
        until("it gets the VIP", lambda: "2001:db8::100" in ber.node().cli("dns query", "plain.example", "AAAA").stdout)
        assert "10.9.0.1" in ber.node().cli("dns query", "plain.example", "A").stdout, "visitors with IPv4 alone need an address"
        assert_output(ber.node().cli("vip remove", "2001:db8::100"), "removed VIP")
        until("it has lost the VIP", lambda: "2001:db8::100" not in ber.node().cli("dns query", "plain.example", "AAAA").stdout)
        assert {gip["name"] for gip in ber.node().json("dc gip list")} == {"shop.example", "plain.example"}
        assert_output(ber.node().cli("dns add", "example", "plain", "60", "MX", "0 mail"), "committed")
        assert_output(ber.node().cli("dns add", "example", "plain", "60", "AAAA", "2001:db8::1"), "committed")
        until("one with an address keeps that answer",
              lambda: "10.9.0.1" not in ber.node().cli("dns query", "plain.example", "A").stdout)
        assert_output(ber.dc("drain"), "is drained")
        assert ber.rows()["ber"] == "drained"
        until("the next one stands in", lambda: answers(ber, "203.0.113.2"))
        sto.node().signal(signal.SIGSTOP)
        until("not when it is silent", lambda: answers(ber, "203.0.113.3"))
        until("nor for those near it", lambda: near_sto() == ["203.0.113.3"])
        sto.node().signal(signal.SIGCONT)
        assert_output(ber.node().cli("dns query", "shop.example", "A", "--trace"), "source: federation in zone example")
        # A healthy host that cannot have the VIP does not make it work.
        plain = sto.add("plain", PORT, "host", f"join: [{sto.namespaces[0].address}]\nservices: [{{name: web, port: 80}}]\n",
                        host=sto.spare.address)
        plain.inside = sto.spare.inside
        plain.start()
        until("it serves", lambda: len(sto.node().json("services", "web") or []) == 2)
        start = time.monotonic()
        sto.node().cli("withdraw", "web")
        until("and the one after it", lambda: answers(ber, "203.0.113.3") and answers(sto, "203.0.113.3"))
        until("so do those near sto", lambda: near_sto() == ["203.0.113.3"])
        print(f"a service is gone in one DC: the others lead elsewhere after {time.monotonic() - start:.2f} s")
        assert_output(plain.cli("drain"), "drained")
        assert_output(ber.dc("undrain"), "no longer drained")
        until("it answers for itself again", lambda: answers(ber, "203.0.113.1"))
        until("so does the next one", lambda: answers(sto, "203.0.113.1"))
        # A service that has just returned is not offered yet, while another DC has it; a new GIP shows that offers arrive.
        until("sto offers nothing", lambda: ber.node().json("dc list")[1]["gips"] == 0)
        sto.node().cli("announce", "web", "80")
        assert_output(sto.dc("gip", "add", "new.example", "--service", "web", "--address", "203.0.113.9"), "is a GIP")
        until("ber hears", lambda: ber.node().json("dc list")[1]["gips"] > 0)
        assert near_sto() == ["203.0.113.1"] and ber.node().json("dc list")[1]["gips"] == 1
        until("the filter has dc-1, which answers again", lambda: "_dc-1.shop" in sto.node().cli("dns list", "example").stdout)
        for dc in (ber, dc1):
            dc.node().cli("withdraw", "web")
        until("it is when nobody else has it", lambda: answers(ber, "203.0.113.2") and answers(dc1, "203.0.113.2"), 5)
        assert_output(sto.dc("leave", "--lost"), "has left the federation")
        until("the offers of a DC that has left do not count",
              lambda: answers(ber, "203.0.113.1") and answers(dc1, "203.0.113.3"))
        for dc in (ber, dc1):
            dc.node().cli("announce", "web", "80")
        assert_output(sto.dc("gip", "remove", "shop.example"), "removed GIP")
        until("it has no answer", lambda: answers(sto))
        until("nothing is left of it", lambda: "shop" not in sto.node().cli("dns list", "example").stdout)
        # More than others take is not offered.
        many = ",".join(f"2001:db8:1111:2222:3333:4444:5555:{i:x}" for i in range(0x1000, 0x1010))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            message = list(pool.map(lambda i: dc1.dc("gip", "add", f"{i}.{'a' * 63}.{'b' * 63}.{'c' * 63}.example",
                                                     "--service", "web", "--address", many).returncode, range(125)))
        assert not any(message), message
        until("doctor says so", lambda: "are not shared with other data centers" in dc1.node().cli("doctor").stdout)
        # Answers of other DCs in a signed zone would count as forged.
        ber.node().file.write_text(ber.node().text.replace("name: example,", "name: example, dnssec: {},"))
        ber.node().signal(signal.SIGHUP)
        until("a signed zone has no GIPs", lambda: answers(ber))
        assert_output(ber.node().cli("doctor"), "gip shop.example: zone example is signed", 1)
        # Nobody has the role any more.
        node = dc1.node()
        assert "role dc: " not in node.cli("doctor").stdout
        node.stop()
        node.file.write_text(re.sub("^dc: .*$", "", node.text.replace("control, dc, dns", "control, dns"), flags=re.MULTILINE))
        node.start()
        until("doctor says so", lambda: "no node has the dc role" in node.cli("doctor").stdout)
