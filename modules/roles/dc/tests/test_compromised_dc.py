"""An attacker with role dc, or with the federation key alone, can do no more than docs/security/index.md states."""

import contextlib
import socket

import pytest

from cluster import until
from commands import ANSWER, Control, Reader, Refused, name, sized, varint
from compromised_node import LIST, READ, REQUEST_DC, WRITE, Attacker, admit_attacker, modules
from forged_federation import MEMBER, answer, dc_list, dc_record, found_dc, site
from resource_usage import cpu_seconds
from secure import Secure, run_ok
from speed_goals import report_speed

pytestmark = pytest.mark.slow

DC_REQUEST, DC_OFFERS = 1, 5
REVIEW = 3


def challenge(domain, response):
    """The value of a record in nginx.challenges."""
    return varint(1) + sized(domain.encode()) + sized(response.encode())


def offers(dc, challenges=(), gips=()):
    """A dc_offers message. `challenges` are (name, response), and `gips` are (name, IPv4 address)."""
    return (name(dc) + varint(len(challenges)) + b"".join(sized(domain.encode()) + sized(text.encode()) for domain, text in challenges) +
            varint(len(gips)) + b"".join(sized(gip.encode()) + b"\1\1\4" + socket.inet_aton(ip) + b"\0" for gip, ip in gips) + varint(0))


@pytest.mark.large
@pytest.mark.timed
def test_many_gips_and_long_offers_do_not_stall_the_node():
    """A search of each offer for each GIP took seconds, again and again, and with it the quorum."""
    with Secure() as cluster:
        node, attacker, others = found_dc(cluster), admit_attacker(cluster, "dc"), [f"n{i}" for i in range(49)]
        for i in range(255):
            attacker.do(WRITE, "dc.gips", f"g{i}.home.arpa", "gone")
        # The list comes first, because the node deletes the offers of data centers that are not on the list.
        attacker.do(WRITE, "dc.state", "state", dc_record(MEMBER, dc_list(2, site("own", node.port), *[site(other, 9) for other in others])))
        unused = [(f"g1{i:0220}", "203.0.113.1") for i in range(255)]
        for other in others[:-1]:
            attacker.do(WRITE, "dc.state", f"offers {other}", offers(other, gips=unused))
        before = cpu_seconds(node)
        attacker.do(WRITE, "dc.state", f"offers {others[-1]}", offers(others[-1], gips=[("g9.home.arpa", "203.0.113.9"), *unused]))
        run_ok(node, "revoke", "evil-dc")  # or it may be the node that chooses the answers
        until("an offer is used", lambda: "203.0.113.9" in answer(node, "g9.home.arpa"), 60)
        report_speed("federation: CPU time for 49 long offers", cpu_seconds(node) - before, 2)


def test_a_plan_is_rewritten_while_a_dc_is_silent():
    with Secure() as cluster, contextlib.ExitStack() as stack:
        node, attacker = found_dc(cluster), admit_attacker(cluster, "dc")
        silent = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(3)]
        both = dc_list(2, site("own", node.port), site("x", *silent))
        attacker.do(WRITE, "dc.state", "state", dc_record(MEMBER, both))
        control = stack.enter_context(contextlib.closing(Control(node.socket)))
        control.send_role_request("dc", node.facts()["id"], 3, b"0 x", 20000)  # dc remove x
        after_requester = until("there is a plan", lambda: attacker.do(READ, "dc.state", "state").partition(site("x", *silent) + name("own"))[2])
        change = Reader(after_requester).varint()
        attacker.do(WRITE, "dc.state", "state", dc_record(REVIEW, both, "own", change, dc_list(1002, site("own", node.port))))
        with contextlib.suppress(Refused):
            control.answered(ANSWER)
        assert node.cli("dc list").returncode == 0


def test_the_federation_key_grants_only_limited_writes():
    with Secure() as cluster, Secure() as elsewhere:
        node = found_dc(cluster)
        node.stop()
        node.file.write_text(node.text.replace("{name: home.arpa}", "{name: home.arpa}, {name: bank.home.arpa}"))
        node.start()
        until("it has both zones", lambda: "bank" in node.cli("dns zones").stdout)
        text = f"dc: {{key_file: {cluster.dir}/federation.key}}\n" + modules(elsewhere, "attacker")
        attacker, address = Attacker(elsewhere.found("control, dc, attacker", "evil", text), "attacker"), f"127.0.0.1:{node.port}"

        def send_list(number, *others):
            sites = dc_list(number, site("own", node.port), site("Evil", 9), *[site(other, 9) for other in others])
            attacker.do(REQUEST_DC, address, bytes([DC_REQUEST]), b"\1" + name("Evil") + name("own") + b"\1" + sites + b"\0")
        send_list(2)
        run_ok(node, "dc gip add", "shop.home.arpa", "--service", "web", "--address", "203.0.113.1")
        until("it is answered", lambda: "203.0.113.1" in answer(node, "shop.home.arpa"))

        def offer(dc, domains):
            attacker.do(REQUEST_DC, address, bytes([DC_OFFERS]), offers(dc, [(domain, "proof") for domain in domains]))
        offer("Evil", ["www.BANK.home.arpa", "www.home.arpa"])
        until("a zone with a GIP has the proof", lambda: "proof" in run_ok(node, "dns list", "home.arpa"))
        assert "proof" not in run_ok(node, "dns list", "bank.home.arpa")

        invented = [f"n{i}" for i in range(20)]  # each data center on the list has its own challenges
        send_list(3, *invented)
        for dc in invented:
            offer(dc, [f"{dc}-{i}.home.arpa" for i in range(100)])
            until("it is committed", lambda: node.cli("emit", "next").returncode == 0)
        assert 900 < run_ok(node, "dns list", "home.arpa").count("_acme-challenge") <= 1100

        send_list(4)
        node.cli("dc remove", "Evil", "--lost")
        assert "Evil" not in run_ok(node, "dc list")


def test_another_federation_key_is_named():
    with Secure() as cluster, Secure() as elsewhere:
        node, other = found_dc(cluster), found_dc(elsewhere)
        admit_attacker(cluster, "dc").do(WRITE, "dc.state", "state", dc_record(MEMBER, dc_list(2, site("own", node.port), site("x", other.port))))
        assert "different federation key" in until("it is silent", lambda: node.facts().get("failing dc x"))


def test_acme_challenges_leave_room_for_gips():
    with Secure() as cluster, Secure() as elsewhere:
        one = found_dc(cluster)
        other = elsewhere.found("control, host, dc, dns", text=f"dc: {{key_file: {cluster.dir}/federation.key}}\n")
        run_ok(one, "dc add", f"b,127.0.0.1,{other.port}", "--as", "a")
        attacker = admit_attacker(cluster, "nginx")
        attacker.do(WRITE, "nginx.challenges", "y", challenge("shop.home.arpa", "forged"))
        for i in range(15):
            attacker.do(WRITE, "nginx.challenges", f"z{i}", challenge("x", "x" * 4000))
        for node, address in (one, "203.0.113.1"), (other, "203.0.113.2"):
            until("it is a GIP", lambda: node.cli("dc gip add", "shop.home.arpa", "--service", "web", "--address", address).returncode == 0)
        until("the DC without the service leads to the other", lambda: "203.0.113.1" in answer(other, "shop.home.arpa"))
        attacker.do(WRITE, "nginx.challenges", "y", challenge("shop.home.arpa", "later"))
        until("a proof is passed on", lambda: "later" in run_ok(other, "dns list", "home.arpa"))
        run_ok(one, "revoke", "evil-nginx")
        until("it ends with the revocation", lambda: "later" not in run_ok(other, "dns list", "home.arpa"))


def test_unused_records_leave_room_for_offers():
    with Secure() as cluster, Secure() as elsewhere:
        other = found_dc(cluster)
        one = elsewhere.found("control, host, dc, dns", text=f"dc: {{key_file: {cluster.dir}/federation.key}}\n")
        run_ok(one, "dc add", f"b,127.0.0.1,{other.port}", "--as", "a")
        attacker = admit_attacker(elsewhere, "dc")
        for i in range(300):
            attacker.do(WRITE, "dc.state", f"junk {i}", "1")
        attacker.do(WRITE, "dc.state", "offers b", "")
        run_ok(one, "revoke", "evil-dc")
        for node, address in (one, "203.0.113.1"), (other, "203.0.113.2"):
            until("it is a GIP", lambda: node.cli("dc gip add", "shop.home.arpa", "--service", "web", "--address", address).returncode == 0)
        until("the DC without the service leads to the other", lambda: "203.0.113.2" in answer(one, "shop.home.arpa"), 30)


def test_a_removed_zone_loses_its_records():
    with Secure() as cluster:
        node, attacker = found_dc(cluster), admit_attacker(cluster, "dc")
        for zone in "home.arpa", "gone.arpa":
            attacker.do(WRITE, "dc.dns", f"{zone} shop", "x")
        run_ok(node, "revoke", "evil-dc")  # otherwise the attacker may be the deciding node
        reader = admit_attacker(cluster, "store")
        until("the record is deleted", lambda: b"gone.arpa" not in reader.do(LIST, "dc.dns"), 30)
        assert b"home.arpa shop" in reader.do(LIST, "dc.dns")
