"""The static nginx that the benchmarks compare with the generated configuration, and the requests that both receive."""

import base64
import hashlib
import pathlib
from collections.abc import Iterable, Sequence

USER, PASSWORD = "alice", "Zk3vQ8mTx1LpW7cNd5RbY2hs"
AUTHORIZATION = {"Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
# The headers of Chrome's request for a page, without Host.
BROWSER_HEADERS = {
    "Connection": "keep-alive",
    "sec-ch-ua": '"Chromium";v="140", "Not=A?Brand";v="24", "Google Chrome";v="140"',
    "sec-ch-ua-mobile": "?0",
    "sec-ch-ua-platform": '"Linux"',
    "Upgrade-Insecure-Requests": "1",
    "User-Agent": "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36",
    "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,image/apng,*/*;q=0.8",
    "Sec-Fetch-Site": "same-origin",
    "Sec-Fetch-Mode": "navigate",
    "Sec-Fetch-Dest": "document",
    "Referer": "https://shop.corp.internal/",
    "Accept-Encoding": "gzip, deflate, br, zstd",
    "Accept-Language": "en-US,en;q=0.9",
    "Cookie": "session=0f3a9c71d2b84e65a1c07be94d52f836; theme=dark",
}
# For the `http` block.
PROXY_SETTINGS = """
    server_names_hash_max_size 4096;
    map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
    proxy_http_version 1.1;
    proxy_set_header Host $host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $connection_upgrade;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header X-Forwarded-Proto $scheme;
"""
# For a server. The upstream `sso` is the login service, which receives what it needs to decide and to redirect.
LOGIN_RULE = """
    auth_request /check;
    location = /check {
        internal;
        proxy_pass http://sso;
        proxy_pass_request_body off;
        proxy_set_header Connection "";
        proxy_set_header Content-Length "";
        proxy_set_header Host $host;
        proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header X-Original-Method $request_method;
        proxy_set_header X-Original-URL $scheme://$host$request_uri;
    }
"""


def list_allowlists(zone: str) -> dict[str, list[str]]:
    """Returns {site: networks} for 50 sites. Each site has its own list of 200 networks, and the client's address is the last."""
    return {f"office-{site}.{zone}": [*(f"13.{number}.{site}.0/24" for number in range(199)), "127.0.0.1"] for site in range(50)}


def format_allow_rule(networks: Iterable[str]) -> str:
    return "".join(f"allow {network}; " for network in networks) + "deny all;"


def digest_password() -> str:
    """Returns the digest of PASSWORD for a site file."""
    return "pw1-" + hashlib.sha256(f"hivemind password 1:{PASSWORD}".encode()).hexdigest()[:32]


def create_password_rule(directory: pathlib.Path) -> str:
    """Writes a password file. Like Hivemind's generated passwords, the password has a fast hash."""
    path = directory / "passwords"
    path.write_text(f"{USER}:{{SHA}}{base64.b64encode(hashlib.sha1(PASSWORD.encode()).digest()).decode()}\n")
    return f"auth_basic site; auth_basic_user_file {path};"


def format_upstream(name: str, ports: Sequence[int], keeps_alive: bool = True) -> str:
    servers = "".join(f"server 127.0.0.1:{port}; " for port in ports)
    return f"upstream {name} {{ {servers} {'keepalive 64; keepalive_timeout 1s;' if keeps_alive else ''} }}\n"


def format_server(listen: str, name: str, upstream: str, rule: str = "") -> str:
    return f"server {{ {listen} server_name {name}; {rule} location / {{ proxy_pass http://{upstream}; }} }}\n"
