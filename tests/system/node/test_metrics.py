"""The metrics of real nodes, as Prometheus reads them; docs/reference/metrics.md, the alerts and the dashboard.
Prometheus' promtool checks all three."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request

import dnsquery
from cluster import Cluster, free_ports, until
from metrics_table import check, documented
from paths import CLOCK_LIBRARY, ROOT

MONITORING = ROOT / "docs" / "monitoring"
GUIDE = ROOT / "docs" / "how-to" / "monitoring.md"
SAMPLE = re.compile(r'^(\w+)(?:{(.*)})? ([0-9.]+)$')


def promtool(*arguments, text=None, cwd=None):
    done = subprocess.run(["promtool", *map(str, arguments)], input=text, cwd=cwd, capture_output=True,
                          text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def parse(text):
    """{(name, label, ..): value}; a label is 'name="value"'."""
    lines = [SAMPLE.match(line) for line in text.splitlines() if not line.startswith("#")]
    assert all(lines), text
    found = {(m[1], *(m[2].split(",") if m[2] else ())): float(m[3]) for m in lines}
    assert len(found) == len(lines), "a value is told twice"
    return found


def metrics(node):
    done = node.cli("metrics")
    return parse(done.stdout) if done.returncode == 0 else {}


def start(cluster):
    """Three control nodes, one of which answers DNS, also for a zone whose primary is away, and a host."""
    ports = free_ports(6)
    away = f"{{name: away.example, sources: [{{secondary: {{from: ['127.0.0.1:{ports[5]}']}}}}]}}"
    join = f"join: [127.0.0.1:{ports[0]}]\n"
    c1 = cluster.add("c1", ports[0], "control, dns, store, vip",
                     "control: {bootstrap: true}\n"
                     f"dns: {{listen: ['127.0.0.1:{ports[4]}'], zones: [{{name: corp.internal}}, {away}]}}\n").start()
    until("c1 is there", c1.is_healthy)
    c2 = cluster.add("c2", ports[1], "control", join).start()
    c3 = cluster.add("c3", ports[2], "control", join).start()
    h1 = cluster.add("h1", ports[3], "host", join + "services: [{name: web, port: 80}]\n").start()
    until("all are there", lambda: all(node.is_healthy() for node in (c2, c3, h1)))
    return c1, c2, h1, ("127.0.0.1", ports[4])


def test_metrics_describe_a_running_cluster():
    with Cluster() as cluster:
        c1, c2, h1, server = start(cluster)
        until("web is served", lambda: dnsquery.lookup(server, "web.corp.internal", dnsquery.A)[0] == 0)
        assert c1.cli("store create", "blog").returncode == 0
        dnsquery.lookup(server, "nobody.corp.internal", 29)  # LOC: a rare type
        dnsquery.lookup(server, "example.org", dnsquery.A)
        until("all vote", lambda: metrics(c1).get(("hivemind_control_voter_up", 'voter="c3"')) == 1)
        text = c1.cli("metrics").stdout
        promtool("check", "metrics", text=text)
        seen = parse(text)
        zone = 'zone="corp.internal"'
        for key, value in {
                ("hivemind_members", 'state="alive"'): 4,
                ("hivemind_members", 'state="suspect"'): 0,
                ("hivemind_control_quorum",): 1,
                ("hivemind_healthy",): 1,
                ("hivemind_services", 'state="up"'): 1,
                ("hivemind_instances", 'state="healthy"'): 1,
                ("hivemind_events_total", 'kind="member_failed"'): 0,
                ("hivemind_removal_brake_hosts",): 0,
                ("hivemind_dns_queries_total", zone, 'type="other"', 'code="NXDOMAIN"'): 1,
                ("hivemind_dns_queries_total", 'zone="(none)"', 'type="A"', 'code="REFUSED"'): 1}.items():
            assert seen.get(key) == value, (key, seen.get(key), value)
        assert seen[("hivemind_memory_bytes",)] > 1 << 20
        assert seen[("hivemind_disk_sync_seconds_count",)] > 0
        assert seen[("hivemind_dns_queries_total", zone, 'type="A"', 'code="NOERROR"')] >= 1
        output = check(text) | check(c2.cli("metrics").stdout)
        assert h1.cli("announce", "shop", "9", "--vhost", "shop.corp.internal", "--check", "tcp").returncode == 0
        assert h1.cli("announce", "shop", "81", "--vhost", "beta.corp.internal").returncode == 0
        until("one site is unavailable", lambda: "hivemind_site_unavailable{" in c1.cli("metrics").stdout)
        output |= check(c1.cli("metrics").stdout)
        assert c1.cli("pause", "shop").returncode == 0
        paused = c1.cli("metrics").stdout
        assert 'hivemind_pause_end_seconds{service="shop"}' in paused and "hivemind_site_unavailable{" not in paused
        output |= check(paused)
        assert h1.cli("withdraw", "shop").returncode == 0
        h1.kill()
        until("it is removed", lambda: metrics(c1).get(("hivemind_events_total", 'kind="member_failed"')) == 1)
        until("web is down: nobody withdrew it", lambda: metrics(c1).get(("hivemind_service_down", 'service="web"')) == 1)
        assert metrics(c1)[("hivemind_services", 'state="down"')] == 1
        assert "since its last host failed" in c1.cli("services", "web").stderr
        assert "lost their last host: web.\n" in c1.cli("services").stdout
        assert "h1" in c1.cli("events", "--service", "web").stdout
        output |= check(c1.cli("metrics").stdout)
        rest = {name for name in documented() if not name.startswith(("hivemind_nginx_", "hivemind_dc_"))} - output
        assert not rest, f"documented, and told by nobody: {rest}"
        assert json.loads(c1.cli("metrics", "--format", "json").stdout)[0]["values"]


def test_a_dead_voter_keeps_its_name():
    """The alert names it as `hivemind control status` does, after it was removed from the members, too."""
    with Cluster() as cluster:
        ports = free_ports(3)
        nodes = [cluster.add(f"c{i + 1}", port, "control", "control: {bootstrap: true}\n" if i == 0 else
                             f"join: [127.0.0.1:{ports[0]}]\n").start() for i, port in enumerate(ports)]
        c1, c3 = nodes[0], nodes[2]
        until("all vote", lambda: metrics(c1).get(("hivemind_control_voter_up", 'voter="c3"')) == 1)
        c3.kill()
        until("it is removed", lambda: metrics(c1).get(("hivemind_events_total", 'kind="member_failed"')) == 1)

        def voters():
            return {key[1]: value for key, value in metrics(c1).items() if key[0] == "hivemind_control_voter_up"}
        until("c3 is silent", lambda: 0 in voters().values())
        assert voters() == {'voter="c1"': 1, 'voter="c2"': 1, 'voter="c3"': 0}, voters()


def test_a_lost_service_is_forgotten_after_a_day():
    """A day after its host failed, however often the control node has read that in its log since."""
    with Cluster() as cluster:
        ports = free_ports(2)
        late = cluster.dir / "clock"
        late.write_text("0")
        clock = {"LD_PRELOAD": str(CLOCK_LIBRARY), "HIVEMIND_CLOCK": str(late), "ASAN_OPTIONS": "verify_asan_link_order=0"}
        c1 = cluster.add("c1", ports[0], "control", "control: {bootstrap: true}\n").start(clock)
        until("c1 is there", c1.is_healthy)
        h1 = cluster.add("h1", ports[1], "host", f"join: [127.0.0.1:{ports[0]}]\nservices: [{{name: web, port: 80}}]\n").start()
        until("web is served", lambda: metrics(c1).get(("hivemind_services", 'state="up"')) == 1)
        h1.kill()
        until("it is removed", lambda: metrics(c1).get(("hivemind_services", 'state="down"')) == 1)
        for hours, down in ((0, 1), (23, 1), (25, 0)):
            late.write_text(str(hours * 3600))
            c1.stop()
            c1.start(clock)
            until("c1 is there again", c1.is_healthy)
            until(f"after {hours} hours", lambda want=down: metrics(c1).get(("hivemind_services", 'state="down"')) == want)


def api_of(cluster, http="", services=""):
    """A node with role http that announces its own API, and one service that is not to be scraped."""
    port, api = free_ports(2)
    node = cluster.add("a", port, "control, host, http",
                       f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{api}'{http}}}\nservices:\n"
                       f"  - {{name: hivemind, port: {api}, tags: [scrape, infra]}}\n"
                       f"  - {{name: web, port: 80}}\n{services}").start()
    until("it is there", node.is_healthy)
    return node, f"http://127.0.0.1:{api}"


def documented_scraping(url):
    """The example of docs/how-to/monitoring.md for prometheus.yml, for the node at `url`; the token in it."""
    text = re.search(r"```yaml\n# prometheus.yml[^\n]*\n(.*?)```", GUIDE.read_text(), re.S)[1]
    tokens = set(re.findall(r"credentials: (\w+)", text))
    assert len(tokens) == 1 and "http://10.0.0.5:8610/" in text, text
    return text.replace("http://10.0.0.5:8610", url), tokens.pop()


def get(url):
    with urllib.request.urlopen(url, timeout=20) as answer:
        return answer.headers["Content-Type"], answer.read().decode()


def test_metrics_and_targets_are_served_over_http():
    with Cluster() as cluster:
        _, url = api_of(cluster)
        kind, text = get(url + "/metrics")
        assert kind == "text/plain; version=0.0.4; charset=utf-8"
        assert check(text) and parse(text)[("hivemind_healthy",)] == 1
        own = {"targets": [url[7:]], "labels": {"hivemind_service": "hivemind", "hivemind_host": "a",
                                                "__meta_hivemind_tags": ",scrape,infra,"}}
        until("it is served", lambda: json.loads(get(url + "/sd/prometheus?tag=scrape")[1]) == [own])
        assert json.loads(get(url + "/sd/prometheus?tag=nobody")[1]) == []
        assert len(json.loads(get(url + "/sd/prometheus")[1])) == 2


def test_prometheus_scrapes_the_node_and_alerts_on_a_down_service():
    """The real one, configured as the document says, finds the node, scrapes it, and has one alert: for the
    service that is down."""
    with Cluster() as cluster:
        tokens = cluster.dir / "tokens"
        tokens.write_text(documented_scraping("")[1] + " read\n")
        tokens.chmod(0o600)
        closed = free_ports(1)[0]
        _, url = api_of(cluster, f", tokens: {tokens}",
                        f"  - {{name: db, port: {closed}, check: {{tcp: true, interval: 100ms, fall: 1}}}}\n")
        port = free_ports(1)[0]
        (cluster.dir / "prometheus.yml").write_text(
            "global: {scrape_interval: 1s, evaluation_interval: 1s}\n"
            f"rule_files: [{MONITORING / 'alerts.yml'}]\n{documented_scraping(url)[0]}")
        with (cluster.dir / "prometheus.log").open("w") as log:
            process = subprocess.Popen(
                ["prometheus", f"--config.file={cluster.dir}/prometheus.yml",
                 f"--storage.tsdb.path={cluster.dir}/tsdb", f"--web.listen-address=127.0.0.1:{port}"],
                stdout=log, stderr=log)

        def query(expression):
            """[(labels, value)]; none while it does not answer."""
            try:
                text = get(f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(expression)}")[1]
            except OSError:
                return []
            return [(one["metric"], float(one["value"][1])) for one in json.loads(text)["data"]["result"]]

        try:
            found = until("it is scraped", lambda: query("hivemind_healthy"))
            assert found[0][0]["hivemind_host"] == "a" and found[0][1] == 1, found
            assert query("up{job='hivemind'}")[0][1] == 1
            until("one alert is near, which names the service", lambda: [
                (one["alertname"], one.get("service")) for one, _ in query("ALERTS")] == [("HivemindServiceDown", "db")])
        finally:
            process.terminate()
            process.wait()


def expressions(panels):
    return [target["expr"].replace("$job", ".*") for panel in panels for target in panel["targets"]]


def test_alert_rules_and_dashboard_queries_are_valid():
    dashboard = json.loads((MONITORING / "grafana.json").read_text())
    panels = expressions(dashboard["panels"])
    with tempfile.TemporaryDirectory() as directory:
        shutil.copy(MONITORING / "alerts.yml", directory)
        shutil.copy(ROOT / "tests/system/node/alerts_test.yml", directory)
        rules = [{"record": f"panel:{i}", "expr": text} for i, text in enumerate(panels)]
        pathlib.Path(directory, "panels.yml").write_text(json.dumps({"groups": [{"name": "a", "rules": rules}]}))
        promtool("check", "rules", "alerts.yml", "panels.yml", cwd=directory)
        promtool("test", "rules", "alerts_test.yml", cwd=directory)
    table = documented()
    alerts = re.sub("summary:.*|action:.*", "", (MONITORING / "alerts.yml").read_text())
    for name in set(re.findall(r"hivemind_\w+", alerts + " ".join(panels))):
        assert re.sub("_(bucket|sum|count)$", "", name) in table or name in table, f"nobody tells {name}"
