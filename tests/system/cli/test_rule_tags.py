"""A new announcement must not have a rule tag of release 1.3. A saved announcement with such a tag stays restricted."""

import pytest

from api_client import Api
from api_node import ADMIN, start_node, start_with_tokens
from cluster import Cluster, hivemind, until
from site_file import force, site
from site_proxy import INTRA, VISITOR, Proxy, start_application

pytestmark = pytest.mark.plain

TAG_ERROR = "the tag 'allow=' was removed"


def test_removed_tags_point_to_the_site_file(tmp_path):
    file = tmp_path / "node.yaml"
    for tag in "allow=10.0.0.0/8", "allow=any", "only=inside", "route=/api=api", "hivemind.strip-prefix=/api", "redirect=b.test":
        for command in "announce", "register", "announce --label":  # the last command reads container labels
            done = hivemind(*f"{command} web 80 --vhost a.test --tag {tag}".split())
            assert done.returncode == 2 and "was removed" in done.stderr and "site file" in done.stderr, done
        file.write_text(f"key_file: /k\nroles: [host]\nservices: [{{name: a, port: 1, vhosts: [a.test], tags: [{tag}]}}]")
        done = hivemind("check-config", file)
        assert done.returncode != 0 and "was removed" in done.stderr and "site file" in done.stderr, done


def test_the_http_apis_refuse_a_removed_tag():
    with Cluster() as cluster:
        node, port = start_with_tokens(cluster, ", consul: true")[:2]
        api = Api(port, ADMIN)
        for method, path, body in (
                ("POST", "/services", {"name": "wiki", "port": 80, "vhosts": [INTRA], "tags": ["allow=10.0.0.0/8"]}),
                ("PUT", "/v1/agent/service/register", {"Name": "wiki", "Port": 80, "Tags": ["allow=10.0.0.0/8"]})):
            status, text = api.refusal(method, path, body)
            assert status == 400 and TAG_ERROR in text, (path, status, text)
        assert not node.json("services")


@pytest.mark.needs("root", "nginx_module")
def test_saved_announcement_with_a_removed_tag_serves_only_a_declared_allowlist():
    with Cluster() as cluster:
        node, _ = start_node(cluster)
        instance = "wiki", start_application("wiki"), "--vhost", INTRA
        assert node.cli("announce", *instance, "--tag", "xxxxx=192.0.2.1").returncode == 0
        node.kill()
        saved = node.data / "host-announcements"
        saved.write_bytes(saved.read_bytes().replace(b"xxxxx=", b"allow="))
        node.start()
        until("the node reports the tag", lambda: TAG_ERROR in node.facts().get("failing tag of wiki", ""))
        assert node.logged(TAG_ERROR)
        with Proxy(cluster, "proxy", node.port) as proxy:
            until("nginx does not serve the name", lambda: proxy.get(INTRA) == "404")
            force(node, site(INTRA, "wiki", allow=["private"]))
            until("nginx applies the declared allowlist", lambda: proxy.get(INTRA) == "200 wiki")
            assert proxy.get(INTRA, X_Forwarded_For=VISITOR) == "403"
            assert node.cli("announce", *instance).returncode == 0
        assert "failing tag of wiki" not in node.facts()
