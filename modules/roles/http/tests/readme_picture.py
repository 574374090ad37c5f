"""Takes the README's picture of the web UI from the demo's cluster, while a canary fails. The charts need six minutes.

    tests/python.sh modules/roles/http/tests/readme_picture.py docs/page.png
"""

import contextlib
import sys
import time

import demo
from browser import Browser
from paths import BUILD

HEALTHY_S, FAILING_S = 240, 120
SITES = """sites:
  - name: cart.demo.test
    service: cart
    allow: any
    routes:
      - {prefix: /api, service: api, strip: true}
      - {prefix: /admin, service: admin, allow: [private]}
"""
REQUESTS = [("/", "cart.demo.test")] * 3 + [("/api/", "cart.demo.test")] * 2 + [("/", "shop.demo.test")]


def deploy_site(cluster):
    for host in "web-1", "web-2":
        for service, port in ("cart", 8081), ("api", 8083), ("admin", 8084):
            cluster.start_backend(host, port)
            cluster.cli(host, "announce", service, port, "--tag", "v1")
    (cluster.dir / "cart.yaml").write_text(SITES)
    cluster.cli("control-1", "site", "apply", cluster.dir / "cart.yaml")
    cluster.start_backend("web-1", 8082, (200, 500))
    demo.announce(cluster, "cart", 8082, "--tag", "v2")


def send_requests(cluster, seconds):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for path, site in REQUESTS:
            demo.http_get(cluster.net + "21", path, site)
        time.sleep(0.2)


def take_picture(file):
    with contextlib.ExitStack() as stack:
        cluster = demo.Cluster(BUILD)
        stack.callback(cluster.stop)
        demo.bring_up(cluster, demo.Story())
        deploy_site(cluster)
        browser = stack.enter_context(contextlib.closing(Browser()))
        browser.resize(1360, 1100)
        browser.open(f"http://{cluster.net}1:8610/")
        cluster.cli("control-1", "split", "cart", "v1=100", "v2=0")
        send_requests(cluster, HEALTHY_S)
        cluster.cli("control-1", "split", "cart", "v1=90", "v2=10")
        send_requests(cluster, FAILING_S)
        browser.until("document.body.innerText.includes('returns errors')")
        browser.screenshot(file)


if __name__ == "__main__":
    take_picture(sys.argv[1])
