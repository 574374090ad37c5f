"""Reads the stored contents of a running cluster, and compares them with recorded answers. A query is a line of words, whose
first word selects a function in `READERS`. The fixtures contain the queries, so the meaning of a query never changes.

A query that begins with `then` is a *probe*: it changes the cluster, to show stored data that no listing shows. The probes run
once and in order, after all other queries."""

import contextlib
import hashlib
import http.client
import json
import shlex
import shutil
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

import dnsquery
import dnsupdate
from cluster import DEADLINE_S, ENVIRONMENT, until
from fixture_cluster import (ADDRESSES, API_PORT, API_TOKEN, BLOCKS, CONTROL, DNS_PORT, HTTP_PORT, HTTPS_PORT, NGINX, REVOKED_HOST,
                             SECRETS_BACKUP, SETTLE_S, STATUS_PORT, ZONES_FILE, Backend, FixtureCluster)

DNS_TYPES = {"A": dnsquery.A, "TXT": dnsquery.TXT, "SRV": dnsquery.SRV, "PTR": 12, "DNSKEY": 48}
AXFR = 252
PROBE_PREFIX = "then "
NO_CHECK_TIME = 0x200000  # OpenSSL's flag; only the nodes have the clock of the fixture
SENT_BYTES_MAX = 4096  # nginx must refuse a larger body by its Content-Length
SITE_HEADERS = ("Location", "X-Frame-Options", "X-Powered-By")


def send_request(port: int, method: str, path: str, headers: dict[str, str], body: str | None = None,
                 client: str = "127.0.0.1") -> tuple[http.client.HTTPResponse, str]:
    connection = http.client.HTTPConnection(ADDRESSES[CONTROL], port, timeout=DEADLINE_S, source_address=(client, 0))
    with contextlib.closing(connection):
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response, response.read().decode()


def call_api(method: str, path: str, body: str | None = None) -> Any:
    response, text = send_request(API_PORT, method, path, {"Authorization": f"Bearer {API_TOKEN}"}, body)
    assert response.status == 200, f"{method} {path}: {response.status} {text}"
    return json.loads(text or "null")


def read_serial(zone: str) -> int:
    return dnsquery.serial((ADDRESSES[CONTROL], DNS_PORT), zone) or 0


def read_command(cluster: FixtureCluster, node: str, *words: str) -> Any:
    """The exit code can report a degraded cluster, so only the output counts."""
    if words[:2] == ("https", "export"):
        return hashlib.sha256(cluster.run_command(node, *words).encode()).hexdigest()
    result = cluster.try_command(node, *words, "--format", "json")
    if words[:2] == ("log", "read"):
        return [json.loads(line) for line in result.stdout.splitlines()]
    assert result.stdout, result.stderr
    answer = json.loads(result.stdout)
    if words[:2] == ("dns", "export"):
        return [describe_record(record) for record in answer]
    return answer


def describe_record(record: dict[str, Any]) -> str:
    """Omits the serial, which changes when the cluster starts."""
    data = record["data"].split(" ")
    if record["type"] == "SOA":
        del data[2]
    return " ".join([record["name"], str(record["ttl"]), record["type"], *data])


def read_events(cluster: FixtureCluster, last_index: str) -> list[str]:
    """A journal has requests, from which the rules derive the events again. A changed rule changes the events."""
    events = map(json.loads, cluster.run_command(CONTROL, "events", "--format", "json").splitlines())
    return [f"{event['index']} {event['time']} {event['kind']}" for event in events if event["index"] <= int(last_index)]


def read_instance_changes(cluster: FixtureCluster, last_index: str, *services: str) -> list[str]:
    """Only the events show an expiry, and the cause of a failing check."""
    events = map(json.loads, cluster.run_command(CONTROL, "events", "--format", "json").splitlines())
    return [f"{change['service']} {change['to']} {change.get('reason', '')}".strip()
            for event in events if event["index"] <= int(last_index)
            for change in event.get("details", {}).get("changes", []) if change.get("service") in services]


def read_page_text(_cluster: FixtureCluster, name: str, text: str) -> bool:
    return text in send_request(HTTP_PORT, "GET", "/", {"Host": f"{name}.home.arpa"}, client="127.0.0.3")[1]


def read_block(_cluster: FixtureCluster, client: str, port: str) -> str:
    """A block closes the connection of a peer that it does not admit."""
    try:
        response, body = send_request(int(port), "GET", "/", {}, client=client)
    except ConnectionResetError:
        return "closed"
    return f"{response.status}, {body}"


def read_refusals(cluster: FixtureCluster, node: str, *vhosts: str) -> list[str]:
    """Returns those of the virtual hosts that the node's status names."""
    status = cluster.try_command(node, "status").stdout
    return [vhost for vhost in vhosts if vhost in status]


def read_secrets_backup(cluster: FixtureCluster) -> list[int]:
    """`https backup` decrypts the stored file, and adds the secrets that the file lacks. Returns the size of the file after a run
    without the secrets of nginx, and after a run with them. The command has fixed paths, so it gets its own /etc and /var/lib."""
    root = cluster.directory / "machine"
    secrets = root / "lib/nginx/hivemind/node"
    for directory in root / "etc/hivemind", secrets:
        directory.mkdir(parents=True, exist_ok=True)
    shutil.copy("/etc/ld.so.cache", root / "etc")
    shutil.copy(cluster.directory / "keys/cluster.key", root / "etc/hivemind")
    script = 'mount --bind "$0/lib" /var/lib && mount --bind "$0/etc" /etc && exec "$@"'

    def back_up() -> int:
        result = subprocess.run(["unshare", "--mount", "sh", "-c", script, root, cluster.program, "https", "backup",
                                 cluster.directory / SECRETS_BACKUP], env=ENVIRONMENT, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        return sum(file.stat().st_size for file in (cluster.directory / SECRETS_BACKUP).iterdir())

    sizes = [back_up()] if any((cluster.directory / SECRETS_BACKUP).iterdir()) else []
    shutil.copy(next((cluster.directory / NGINX).rglob("nginx-keys")), secrets)
    sizes.append(back_up())
    shutil.rmtree(root)
    return sizes


def probe_private_ca(cluster: FixtureCluster, name: str) -> str:
    """Declares a new site, whose certificate the stored CA must sign."""
    cluster.run_command(CONTROL, "site", "apply", cluster.write_file("sites.yaml", f"sites: [{{name: {name}, service: films, allow: any}}]"))
    context = ssl.create_default_context(cadata=cluster.run_command(CONTROL, "https", "root"))
    context.verify_flags |= NO_CHECK_TIME

    def is_trusted() -> bool:
        with contextlib.suppress(ssl.SSLError), socket.create_connection((ADDRESSES[NGINX], HTTPS_PORT), DEADLINE_S) as plain, \
                context.wrap_socket(plain, server_hostname=name):
            return True
        return False

    until(f"the root of the private CA verifies {name}", is_trusted, SETTLE_S)
    return "trusted"


def probe_drains(cluster: FixtureCluster, node: str) -> list[str]:
    """Ends the drain of the machine, and returns the instances that stay drained."""
    cluster.run_command(node, "undrain")
    return sorted(instance["service"] for instance in read_command(cluster, CONTROL, "services")
                  if instance["host"] == node and instance["condition"] == "draining")


def probe_zone_edit(cluster: FixtureCluster, node: str) -> str:
    """A start commits an edit only if the node has stored the values that it had applied. The first start may have replaced an
    unreadable file, so this start gets the fixture's file again."""
    cluster.stop(node)
    shutil.copy(cluster.directory / ZONES_FILE, cluster.directory / node)
    cluster.start_node(node, zones="zones: [{name: home.arpa, ttl: {service: 11s}}, {name: corp.example}]")
    until("the edit is committed", lambda: read_dns(cluster, CONTROL, "web.home.arpa", "A")[-1].startswith("11 "))
    return "committed"


def read_site(_cluster: FixtureCluster, client: str, url: str, *headers: str) -> str:
    name, _, path = url.partition("/")
    fields = dict(line.split(": ") for line in (f"Host: {name}.home.arpa", *headers))
    size = int(fields.get("Content-Length", 0))
    content = "x" * size if 0 < size <= SENT_BYTES_MAX else None
    response, body = send_request(HTTP_PORT, "GET", f"/{path}", fields, content, client)
    parts = [str(response.status), *([body] if response.status == 200 else []),
             *(f"{header}: {response.headers[header]}" for header in SITE_HEADERS if header in response.headers),
             *(f"cookie {cookie.partition('=')[0]}" for cookie in response.headers.get_all("Set-Cookie", []))]
    return ", ".join(parts)


def read_certificate(_cluster: FixtureCluster, name: str) -> str:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with socket.create_connection((ADDRESSES[NGINX], HTTPS_PORT), DEADLINE_S) as plain, \
            context.wrap_socket(plain, server_hostname=name) as connection:
        return hashlib.sha256(connection.getpeercert(binary_form=True) or b"").hexdigest()


def read_table(_cluster: FixtureCluster) -> dict[str, Any]:
    table = json.loads(send_request(STATUS_PORT, "GET", "/", {})[1])
    return {"services": {service["name"]: sorted(service["endpoints"], key=lambda endpoint: str(endpoint["address"]))
                         for service in table["services"]},
            "vhosts": sorted(f"{vhost['name']} {vhost['service']}" for vhost in table["vhosts"])}


def read_dns(_cluster: FixtureCluster, node: str, name: str, kind: str) -> list[str]:
    reply = dnsquery.lookup((ADDRESSES[node], DNS_PORT), name, DNS_TYPES[kind])
    assert reply, "no response"
    return [f"rcode {reply[0]}", *sorted(f"{ttl} {data.hex()}" for _, ttl, data in reply[1])]


def send_signed(cluster: FixtureCluster, key: str, message: bytes) -> str:
    """Returns the response code, which shows whether the zone's settings permit the message for this TSIG key."""
    secret = read_command(cluster, CONTROL, "dns", "key", "export", key)["secret"]
    signed = dnsupdate.sign(message, key, secret, cluster.clock_offset_s)
    code: str | None = dnsupdate.send_update((ADDRESSES[CONTROL], DNS_PORT), signed, tcp=True)
    assert code, "no response"
    return code


def read_update(cluster: FixtureCluster, key: str, name: str) -> str:
    """Deletes TXT records that do not exist."""
    deletion = dnsupdate.record(f"{name}.corp.example", dnsquery.TXT, dnsupdate.ANY)
    return send_signed(cluster, key, dnsupdate.message("corp.example", changes=[deletion]))


def read_problems(_cluster: FixtureCluster, *kinds: str) -> list[str]:
    """The problems show the stored departures of hosts and instances."""
    return sorted(f"{problem['kind']} {problem['subject']} {problem['cause']}" for problem in call_api("GET", "/problems")
                  if problem["kind"] in kinds)


def read_revocation(cluster: FixtureCluster) -> Any:
    return read_command(cluster, REVOKED_HOST, "status")["details"].get("joining.revoked")


READERS: dict[str, Callable[..., Any]] = {
    "api": lambda _cluster, path: call_api("GET", path),
    "block": read_block,
    "block-files": lambda cluster: sorted(file.name for file in (cluster.directory / BLOCKS).iterdir()),
    "certificate": read_certificate,
    "command": read_command,
    "dns": read_dns,
    "drains": probe_drains,
    "events": read_events,
    "exit-code": lambda cluster, node, *words: f"exit code {cluster.try_command(node, *words).returncode}",
    "health-checks": lambda _cluster: sorted(Backend.health_checks),
    "instance-changes": read_instance_changes,
    "page-text": read_page_text,
    "private-ca": probe_private_ca,
    "problems": read_problems,
    "refusals": read_refusals,
    "revoked": read_revocation,
    "secrets-backup": read_secrets_backup,
    "serial-at-least": lambda _cluster, zone, serial: read_serial(zone) >= int(serial),
    "site": read_site,
    "table": read_table,
    "transfer": lambda cluster, key: send_signed(cluster, key, dnsquery.query("corp.example", AXFR)),
    "update": read_update,
    "zone-edit": probe_zone_edit,
}


def read_answer(cluster: FixtureCluster, query: str) -> Any:
    """A failure is an answer too, because a node that has just started refuses some queries."""
    reader, *arguments = shlex.split(query.removeprefix(PROBE_PREFIX))
    try:
        return READERS[reader](cluster, *arguments)
    except (AssertionError, OSError) as error:
        return {"failure": str(error)}


def find_differences(recorded: Any, actual: Any, path: str) -> Iterator[str]:
    """Yields what `actual` has lost or changed. An object may have additional keys."""
    if isinstance(recorded, dict) and isinstance(actual, dict) and "failure" not in actual:
        for key, value in recorded.items():
            if key in actual:
                yield from find_differences(value, actual[key], f"{path}.{key}")
            else:
                yield f"{path}.{key}: is missing"
    elif isinstance(recorded, list) and isinstance(actual, list):
        if len(recorded) != len(actual):
            yield f"{path}: has {len(actual)} items instead of {len(recorded)}"
        pairs = (list(find_differences(old, new, f"{path}[{index}]")) for index, (old, new) in enumerate(zip(recorded, actual)))
        yield from next(filter(None, pairs), [])  # the later items may only have shifted
    elif recorded != actual or isinstance(recorded, bool) != isinstance(actual, bool):
        yield f"{path}: is {json.dumps(actual):.300} instead of {json.dumps(recorded):.300}"
