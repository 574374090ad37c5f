"""Fills a cluster with every kind of data that users store. When a release stores a new kind, add it here, and add the queries
that read it to `QUERIES`. The fixtures of earlier releases keep their own queries."""

import json
import shlex
import subprocess
import unittest.mock

from cluster import until
from fixture_answers import call_api, read_answer, read_secrets_backup, read_serial
from fixture_cluster import (BLOCKS, CONTROL, DRAINED_HOST, HOST, HTTP_PORT, LOST_HOST, NGINX, REVOKED_HOST, SECRETS_BACKUP, SETTLE_S,
                             STATIC_FILES, STATIC_ROOT, ZONES_FILE, Backend, FixtureCluster)
from site_logins import encode_credentials, make_digest, make_password

LEVEL_OF_3_0 = 13
REDIRECT_DELAY_S = 60  # between a certificate and the first redirect to HTTPS

ZONES = """vhosts_allow: [home.arpa, corp.example, '*.preview.home.arpa'], zones: [
  {name: home.arpa, reverse: [127.0.0.0/24], ttl: {service: 7s, host: 70s, zone: 2h, negative: 9s},
   max_answers: 5, none_healthy: nodata, records: ['gateway 600 A 192.0.2.1']},
  {name: corp.example, nameservers: {ns1: [192.0.2.53]}, host_names: no, dnssec: {key_lifetime: 90d},
   soa: {contact: dns@corp.example, refresh: 2m, retry: 20s, expire: 10d},
   transfer: {to: [127.0.0.0/24], tsig: [transfer-key], notify: []}, update: [{tsig: update-key, names: ['*.dev'], types: [TXT]}]}]"""

# A declaration without the keys of release 2.0 has another stored form, `declared_name_1_3`.
PLAIN_SITES = """\
sites:
  - {name: plain.home.arpa, service: web, allow: any}
  - {name: closed.home.arpa, service: admin, allow: none}
  - {name: "*.preview.home.arpa", service: preview, allow: [127.0.0.2]}
  - name: crm.home.arpa
    service: crm
    allow: [127.0.0.2, 198.51.100.0/24, "2001:db8::/32"]
    redirects: [sales.home.arpa]
    routes:
      - {prefix: /api, service: api, strip: true, allow: [private]}
"""
SITES_WITH_OPTIONS = """\
sites:
  - name: shop.home.arpa
    service: web
    allow: any
    redirects: [www.shop.home.arpa]
    response_headers: {X-Frame-Options: DENY, X-Powered-By: ""}
    max_body_size: 1K
    timeout: 30s
    routes:
      - {prefix: /api, service: api, strip: true, allow: any}
      - {prefix: /admin, service: admin, allow: [127.0.0.2]}
      - {prefix: /account, login: {service: login, path: "/verify?realm=shop"}}
      - {prefix: /upload, max_body_size: 2G, timeout: 10m, response_headers: {X-Frame-Options: SAMEORIGIN}}
      - {prefix: /old, redirect: /new}
  - name: wiki.home.arpa
    service: wiki
    allow: [private]
    login: {service: login, path: /verify, sign_in: "https://login.home.arpa/start"}
    routes:
      - {prefix: /public, login: none}
"""
SITE_WITH_EXCLUSIVE = "sites: [{name: exclusive.home.arpa, service: crm, allow: [127.0.0.2], exclusive: [crm]}]"
SITES_OF_3_0 = f"""\
sites:
  - name: team.home.arpa
    service: team
    allow: any
    deny: [203.0.113.0/29, "2001:db8::/32"]
    routes:
      - {{prefix: /staff, login: {{users: {{alice: {make_digest(make_password("alice"))}}}}}}}
  - {{name: payroll.home.arpa, service: payroll, allow: [127.0.0.2]}}
  - {{name: tickets.home.arpa, service: tickets, allow: any}}
  - {{name: films.lab.home.arpa, service: films, allow: any}}
  - {{name: uploaded.home.arpa, service: films, allow: any}}
  - {{name: app.home.arpa, service: app, allow: any}}
  - {{name: tool.home.arpa, service: tool, allow: any}}
  - {{name: front.home.arpa, service: front, allow: any}}
  - {{name: back.home.arpa, service: back, allow: [127.0.0.2]}}
  - {{name: vault.home.arpa, service: vault, allow: [127.0.0.2]}}
"""

SERVICES = f"""
c1: announce nginx-sites {HTTP_PORT} --check none
c1: announce web 8001 --tag v1 --weight 3 --check /health/web --sticky=srv,samesite=strict
web-1: announce web 8001 --tag v2 --check tcp --sticky=srv,samesite=strict
web-1: announce api 8002 --check /health/api
c1: announce api 8002 --backup
c1: announce admin 8003 --check /health/admin
web-1: announce crm 8004 --check none
web-1: announce login 8005 --check none
web-1: announce wiki 8006 --check none
web-1: announce blog 8007 --vhost blog.home.arpa --vhost blog.corp.example --check none
web-1: announce broken 8020 --check tcp
web-1: announce secure 8009 --backend-https --address 127.0.0.99 --check none
web-1: announce syslog 514 --udp --check none
web-1: announce job 8010 --ttl 1h --check none
web-1: announce retired 8010 --vhost retired.home.arpa --check none
web-1: withdraw retired
c1: announce batch 8007 --check none
c1: drain batch
web-1: announce batch 8008 --check none
web-1: announce batch 8009 --check none
web-1: drain batch 8009
"""
OTHER_DATA = """
web-1: announce feature 8011 --vhost b.preview.home.arpa --internal --check none
c1: split web v1=100 v2=0
c1: dns key add transfer-key
c1: dns key add update-key
c1: dns key add spare-key --algorithm hmac-sha512
c1: dns add corp.example mail 3600 MX '10 mx1'
c1: dns set corp.example www 5m A 192.0.2.80 192.0.2.81
c1: dns add home.arpa notes 60 TXT '"a static record"'
c1: token create --roles host,dns --uses 3 --expires 2d
c1: token create --ephemeral --names 'worker,worker-*'
c1: allow --all lite --names 'sensor,sensor-*'
c1: vip add 192.0.2.100/24 --service web
c1: vip add 192.0.2.101/24 --sites --zone corp.example
c1: names register printer --owner office
c1: log create audit --keep 1000 --keep-bytes 100000
c1: log append audit 'door 7 opened'
c1: log append audit 'door 7 closed'
c1: emit deploy 'v7 of the shop'
c1: store create blog --replicas 1
c1: store set blog post:1 heading=Welcome votes:=3
c1: store set blog post:2 heading=Draft --ttl 1h
c1: store set blog post:3 heading=Deleted
c1: store delete blog post:3
"""
# The services front and back share a port. The stored port history makes them one application, and vault another.
DATA_OF_3_0 = f"""
web-1: announce team 8101 --check none
web-1: announce payroll 8102 --vhost payroll-preview.home.arpa --check none
web-1: announce tickets 8103 --check none
web-1: announce films 8104 --check none
web-1: announce brief 8106 --ttl 1s --check none
c1: pause tickets --for 2h --message 'Back at noon' --except 127.0.0.2
c1: announce app 8201 --files {STATIC_ROOT}/app --spa
c1: announce tool 8202 --to 127.0.0.1:8107
spare-1: announce front 8108
spare-1: announce back 8108
spare-1: announce worker 8109 --check none
spare-1: drain worker --force
spare-1: drain
"""
# The changes after the backup, which nginx keeps after the restore.
LATER_SITES = """\
sites:
  - {name: plain.home.arpa, service: web, allow: [127.0.0.2]}
  - {name: later.home.arpa, service: team, allow: any}
"""
LATER_SPLIT = "c1: split web v1=0 v2=100"

SITE_URLS = ["plain/", "closed/", "b.preview/", "crm/", "crm/api/items", "sales/x", "exclusive/", "blog/", "retired/", "standby/",
             "shop/", "www.shop/x", "shop/api/items", "shop/admin/users", "shop/account", "shop/upload", "shop/old/page", "wiki/",
             "wiki/public"]
NGINX_QUERIES = [
    *(f"site {client} {url}" for url in SITE_URLS for client in ("127.0.0.2", "127.0.0.3")),
    "site 127.0.0.2 wiki/ 'Cookie: session=1'", "site 127.0.0.2 shop/account 'Cookie: session=1'",
    "site 127.0.0.2 shop/ 'Content-Length: 2000'", "site 127.0.0.2 shop/upload 'Content-Length: 3000000000'",
    "site 127.0.0.2 wiki/ 'Accept: text/html'", "certificate shop.home.arpa", "table"]
HOST_QUERIES = [f"dns web-1 {question}" for question in (
    "web.home.arpa A", "api.home.arpa A", "batch.home.arpa A", "_syslog._udp.home.arpa SRV", "11.0.0.127.in-addr.arpa PTR",
    "blog.home.arpa A", "notes.home.arpa TXT", "www.corp.example A", "corp.example DNSKEY")]
OFFLINE_QUERIES = [*NGINX_QUERIES, *HOST_QUERIES]
QUERIES = [
    *OFFLINE_QUERIES, "health-checks", "revoked",
    *(f"command c1 {command}" for command in (
        "services", "members --all", "site export", "site list", "split", "dns zones", "dns list home.arpa",
        "dns list corp.example", "dns export home.arpa", "dns export corp.example", "dns ds corp.example", "dns key list",
        "dns key export transfer-key", "dns key export spare-key", "https list", "token list", "allow --list", "vip list",
        "names list", "log list", "log read audit", "store status", "store list blog")),
    "transfer transfer-key", "transfer update-key", "update update-key a.dev", "update update-key www", "update transfer-key a.dev",
    "command c1-nginx https export shop.home.arpa",
    "api /v1/kv/?recurse", "api /v1/session/list", "api /v1/health/checks/queue", "problems node_failed service_down site_unavailable"]

# 192.0.2.11 is an address of nginx's machine, and the clients in 203.0.113.0/24 are public.
OFFLINE_QUERIES_OF_3_0 = [
    *(f"site {client} {url}" for client in ("127.0.0.2", "127.0.0.3") for url in ("payroll-preview/", "tickets/")),
    *(f"site 127.0.0.3 {url}" for url in ("team/staff", "films.lab/", "uploaded/", "app/users/1", "tool/items")),
    *(f"site 127.0.0.3 team/staff 'Authorization: {encode_credentials('alice', password)['Authorization']}'" for password in (None, "wrong")),
    "site 203.0.113.7 team/", "site 203.0.113.8 team/", "site 203.0.113.8 blog/", "page-text tickets 'Back at noon'",
    "certificate films.lab.home.arpa", "certificate uploaded.home.arpa",
    *(f"block {client} {port}" for client in ("192.0.2.11", "203.0.113.8") for port in (8201, 8202))]
QUERIES_OF_3_0 = [
    *OFFLINE_QUERIES_OF_3_0, "command c1 pause", "command c1 https root", "refusals spare-1 blog.home.arpa blog.corp.example",
    "then secrets-backup", "then private-ca new.lab.home.arpa", "then drains spare-1",
    "then exit-code spare-1 announce back 8108", "then exit-code spare-1 announce vault 8108",
    "then exit-code c1 withdraw tool --force", "then block-files", "then zone-edit web-1"]
OFFLINE_QUERIES_OF_KEPT_RULES = [f"site {client} {url}" for client in ("127.0.0.2", "127.0.0.3") for url in ("plain/", "later/")]
QUERIES_OF_KEPT_RULES = [*OFFLINE_QUERIES_OF_KEPT_RULES, "problems rules_undecided", "command c1 split",
                         "then exit-code web-1 drain web", "then exit-code c1 site delete later.home.arpa --force"]


def run_script(cluster: FixtureCluster, script: str) -> None:
    for line in script.strip().splitlines():
        node, _, command = line.strip().partition(": ")
        cluster.run_command(node, *shlex.split(command))


def join_host(cluster: FixtureCluster, name: str, *token_options: str) -> None:
    token = cluster.write_file(f"{name}.token", cluster.run_command(CONTROL, "token", "create", "--name", name, *token_options))
    cluster.start_node(name, f"token_file: {token}", ZONES)
    cluster.await_success(name, "status")


def store_sites(cluster: FixtureCluster, has_options: bool) -> None:
    cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", PLAIN_SITES))
    if has_options:
        cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", SITES_WITH_OPTIONS))
    if "exclusive" in cluster.run_command(None, "site", "schema"):
        cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", SITE_WITH_EXCLUSIVE))


def store_certificate(cluster: FixtureCluster, name: str, *options: str) -> None:
    certificate, key = cluster.directory / "certificate.pem", cluster.directory / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90",
                    "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}", "-keyout", key, "-out", certificate],
                   capture_output=True, check=True)
    cluster.run_command(CONTROL, "https", "add", certificate, key, *options)


def store_consul_data(cluster: FixtureCluster) -> None:
    call_api("PUT", "/v1/kv/app/colour?flags=42", "blue")
    session = call_api("PUT", "/v1/session/create", json.dumps({"Name": "leader", "TTL": "1h", "LockDelay": "20s", "Checks": []}))
    assert isinstance(session, dict) and call_api("PUT", f"/v1/kv/app/lock?acquire={session['ID']}", "held") is True
    call_api("PUT", "/v1/agent/service/register", json.dumps(
        {"ID": "queue-1", "Name": "queue", "Port": 8010, "Tags": ["primary"], "Meta": {"zone": "b"}, "Check": {"TTL": "1h"}}))
    call_api("PUT", "/v1/agent/check/pass/service:queue-1")


def store_departures(cluster: FixtureCluster) -> None:
    """A host fails with the only instance of a site, and another host is revoked, which rotates the secret of its role dns."""
    join_host(cluster, REVOKED_HOST, "--roles", "dns,host")
    cluster.run_command(CONTROL, "revoke", REVOKED_HOST)
    cluster.kill(REVOKED_HOST)
    join_host(cluster, LOST_HOST, "--roles", "host", "--names", "legacy,legacy.home.arpa")
    cluster.run_command(LOST_HOST, "announce", "legacy", "8001", "--vhost", "legacy.home.arpa", "--check", "none")
    cluster.kill(LOST_HOST)
    until(f"{LOST_HOST} is removed", lambda: LOST_HOST not in cluster.run_command(CONTROL, "services"), SETTLE_S)


def store_drain_with_withdrawal(cluster: FixtureCluster) -> None:
    """Stores one request of a host that drains an instance and withdraws another instance of the service. Level 12 records
    that drain and lower levels do not, so the replay of a journal must follow its level. No name may be reserved yet."""
    run_script(cluster, """web-1: announce standby 8001 --vhost standby.home.arpa --check none
                           web-1: announce standby 8002 --check none""")
    cluster.stop(CONTROL)
    # The host has one request in flight, and combines the later changes.
    for command in "announce filler 8003 --check none", "withdraw standby 8002", "drain standby 8001":
        cluster.try_command(HOST, *command.split(), "--timeout", "200ms")
    cluster.start_node(CONTROL, zones=ZONES)
    cluster.await_success(CONTROL, "status")
    cluster.await_success(HOST, "withdraw", "filler")


def store_revoked_token(cluster: FixtureCluster) -> None:
    token = json.loads(cluster.run_command(CONTROL, "token", "create", "--format", "json"))
    cluster.run_command(CONTROL, "token", "revoke", token["id"])


def store_key_rollover(cluster: FixtureCluster) -> None:
    """The revocation of a DNS server has begun a rollover, which waits for the TTLs and the parent zone."""
    def read_stage() -> object:
        return json.loads(cluster.run_command(CONTROL, "dns", "ds", "corp.example", "--format", "json"))["stage"]

    until("the zone has a new key", lambda: read_stage() == "published", SETTLE_S)


def store_failing_check(cluster: FixtureCluster) -> None:
    """The check passes first. An instance that has never passed would be waiting instead of failing."""
    with unittest.mock.patch.object(Backend, "failing_path", None):
        cluster.run_command(HOST, "announce", "sick", "8105", "--check", "/failure", "--wait-healthy=20s")


def store_data_of_3_0(cluster: FixtureCluster) -> None:
    for folder in BLOCKS, SECRETS_BACKUP, f"{STATIC_FILES}/app":
        (cluster.directory / folder).mkdir(parents=True)
    (cluster.directory / STATIC_FILES / "app/index.html").write_text("the page of the application")
    cluster.mount_static_files()
    cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", SITES_OF_3_0))
    cluster.run_command(CONTROL, "https", "on", "--zone", "lab.home.arpa", "--private-ca", "--redirect", "--yes")
    store_certificate(cluster, "uploaded.home.arpa", "--redirect")
    join_host(cluster, DRAINED_HOST, "--roles", "host")
    # The command reports the refused virtual hosts with its exit code.
    cluster.try_command(DRAINED_HOST, *"announce intruder 8110 --vhost blog.home.arpa --vhost blog.corp.example --check none".split())
    store_failing_check(cluster)
    run_script(cluster, DATA_OF_3_0)


def finish_data_of_3_0(cluster: FixtureCluster) -> None:
    """A start commits the edits of zones, and the fixture is opened without their settings. A DNS server that has no stored
    values commits nothing, and stores the values that it finds."""
    for name in "films.lab", "uploaded":
        until(f"{name} redirects to HTTPS", lambda: "Location" in read_answer(cluster, f"site 127.0.0.3 {name}/"), REDIRECT_DELAY_S + SETTLE_S)
    read_secrets_backup(cluster)
    for node in HOST, CONTROL:
        cluster.stop(node)
        (cluster.directory / node / ZONES_FILE).unlink()
        cluster.start_node(node)
        cluster.await_success(node, "status")


def store_later_rules(cluster: FixtureCluster) -> None:
    cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", LATER_SITES), "--force")
    run_script(cluster, LATER_SPLIT)


def store_everything(cluster: FixtureCluster, has_site_options: bool) -> None:
    """Fills a cluster whose node c1 runs. Afterwards, web-1 and nginx run too."""
    join_host(cluster, HOST, "--roles", "dns,host")
    store_drain_with_withdrawal(cluster)
    cluster.start_nginx(cluster.directory / "keys/nginx.token")
    cluster.await_success(NGINX, "status")
    run_script(cluster, SERVICES)
    store_sites(cluster, has_site_options)
    run_script(cluster, OTHER_DATA)
    store_certificate(cluster, "shop.home.arpa")
    if cluster.read_feature_level() >= LEVEL_OF_3_0:
        store_data_of_3_0(cluster)
    store_consul_data(cluster)
    store_revoked_token(cluster)
    store_departures(cluster)
    store_key_rollover(cluster)
    if cluster.read_feature_level() >= LEVEL_OF_3_0:
        finish_data_of_3_0(cluster)


def list_queries(cluster: FixtureCluster) -> list[str]:
    """Returns `QUERIES`, and the queries for what only grows: the events, and the serials of the zones."""
    last_event = json.loads(cluster.run_command(CONTROL, "events", "--format", "json").splitlines()[-1])
    has_data_of_3_0 = cluster.read_feature_level() >= LEVEL_OF_3_0
    newer_queries = [f"instance-changes {last_event['index']} brief sick", *QUERIES_OF_3_0] if has_data_of_3_0 else []
    return [*QUERIES, f"events {last_event['index']}",
            *(f"serial-at-least {zone} {read_serial(zone)}" for zone in ("home.arpa", "corp.example")), *newer_queries]


def take_snapshots(cluster: FixtureCluster) -> None:
    """The event log has no command for a snapshot, but takes a snapshot after every 4 MiB of entries."""
    for _ in range(140):
        call_api("PUT", "/v1/kv/filler", "x" * 32000)
    call_api("DELETE", "/v1/kv/filler")
    for log in "audit", "role.names":
        cluster.run_command(CONTROL, "log", "snapshot", log)
    until("each log has a snapshot", lambda: len(list((cluster.directory / CONTROL).glob("snapshot-*"))) >= 3)
    cluster.run_command(CONTROL, "log", "append", "audit", "an entry after the snapshot")
