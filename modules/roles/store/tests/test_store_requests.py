"""On a single node: every exported row can be imported, and a write is carried out as requested or refused."""

import json
import subprocess

import pytest

from api_client import Api
from cluster import ENVIRONMENT, HIVEMIND, Cluster, free_ports, until
from store_cluster import TOKEN, http_request, row, run

ROW_BYTES_MAX = 600 << 10
ROW_FIELDS_MAX = 1026


@pytest.fixture(scope="module")
def node():
    with Cluster() as cluster:
        port, http_port = free_ports(2)
        tokens = cluster.dir / "tokens"
        tokens.write_text(f"{TOKEN} admin\n")
        tokens.chmod(0o600)
        node = cluster.add("c1", port, "control, http, store",
                           f"control: {{bootstrap: true}}\nhttp: {{listen: '127.0.0.1:{http_port}', consul: yes, tokens: {tokens}}}\n")
        node.http_port = http_port
        until("the node is healthy", node.start().is_healthy)
        yield node


def create_datasets(node, *names):
    for name in names:
        until(f"{name} is created", lambda: node.cli("store create", name).returncode == 0)
        until(f"{name} is ready", lambda: node.cli("store list", name).returncode == 0)


def import_lines(node, dataset, lines):
    return subprocess.run([HIVEMIND, "store", "import", dataset, "--socket", node.socket], env=ENVIRONMENT, check=False,
                          input="".join(json.dumps(line) + "\n" for line in lines), capture_output=True, text=True)


def export_lines(node, dataset):
    return [json.loads(line) for line in run(node, "export", dataset).splitlines()]


def count_bytes(fields):
    return len(json.dumps(fields, separators=(",", ":")))


def test_a_row_that_patches_have_grown_to_the_limits_is_imported(node):
    create_datasets(node, "grown", "grown-copy")
    large = {"a": "x" * 300000, "b": ""}
    large["b"] = "x" * (ROW_BYTES_MAX - count_bytes(large))
    wide = {f"f{i}": i for i in range(ROW_FIELDS_MAX)}
    patches = [{"patch": "large", "row": {name: value}} for name, value in large.items()] + [{"patch": "wide", "row": wide}]
    assert import_lines(node, "grown", patches).returncode == 0
    for key in "large", "wide":
        assert "too large" in run(node, "set", "grown", key, "c:=1", code=1)
    lines = export_lines(node, "grown")
    assert lines == [{"put": "large", "row": large}, {"put": "wide", "row": wide}]
    assert import_lines(node, "grown-copy", lines).stdout == "2 rows imported\n"
    assert export_lines(node, "grown-copy") == lines


def test_an_import_names_the_refused_lines_and_continues(node):
    create_datasets(node, "mixed")
    lines = [{"put": f"k{number:03}", "row": {"n": number}} for number in range(1, 251)]
    refused = {2: {"": 1}, 100: {"x": "x" * ROW_BYTES_MAX}, 240: {"x": "x" * (3 << 20)}}
    for number, fields in refused.items():
        lines[number - 1]["row"] = fields
    done = import_lines(node, "mixed", lines)
    assert done.returncode == 1 and "3 of 250 lines were refused" in done.stderr, done.stderr
    assert all(f"line {number} was refused" in done.stderr for number in refused), done.stderr
    assert export_lines(node, "mixed") == [line for number, line in enumerate(lines, 1) if number not in refused]


def test_an_import_stops_at_an_error_that_is_no_refusal(node):
    done = import_lines(node, "missing", [{"put": f"k{number}", "row": {}} for number in range(3)])
    assert done.returncode == 3 and done.stderr.count("does not exist") == 1 and "refused" not in done.stderr, done.stderr


def test_a_row_beyond_the_limits_is_exported_in_parts(node):
    """The row is also larger than a response."""
    create_datasets(node, "merged", "merged-copy")
    parts = [{name: "x" * 500000} for name in ("a", 'q"uote', "z")] + [{f"m{i}-{j}": j for j in range(1000)} for i in range(2)]
    lines = [{"put": "before", "row": {}}, {"put": "big", "row": {"until": 4000000000}},
             *({"merge": "big", "row": part} for part in parts), {"put": "later", "row": {}}]
    assert import_lines(node, "merged", lines).stdout == "3 rows imported\n"

    before, first, *others, later = exported = export_lines(node, "merged")
    assert (before, later) == (lines[0], lines[-1]) and first["put"] == "big" and all(line["merge"] == "big" for line in others)
    fields = {}
    for line in first, *others:
        assert count_bytes(line["row"]) <= ROW_BYTES_MAX and len(line["row"]) <= ROW_FIELDS_MAX and "until" in line["row"]
        fields |= line["row"]
    assert fields == {name: value for line in lines[1:-1] for name, value in line["row"].items()}
    assert import_lines(node, "merged-copy", exported).returncode == 0
    assert export_lines(node, "merged-copy") == exported

    assert http_request(node.http_port, "PATCH", "/merged/big?behind=merge", {"more": 1})[0] == 413
    assert http_request(node.http_port, "POST", "/merged", [{"merge": "big", "row": {"more": 1}}])[0] == 400
    assert http_request(node.http_port, "GET", "/merged?prefix=big&first=4294967295")[0] == 413, "a client got a part of the row"


def test_a_conditional_write_is_refused(node):
    create_datasets(node, "users")
    api = Api(node.http_port, TOKEN)
    assert api.send("PUT", "/store/users/ann", b'{"name": "Ann"}')[0] == 200
    for header in "If-Match", "If-None-Match":
        for method, body in ("PUT", b"{}"), ("PATCH", b'{"name": "Other"}'), ("POST", b"{}"), ("DELETE", None):
            status, _, report = api.send(method, "/store/users/ann", body, headers={header: "*"})
            assert status == 400 and header in report["error"], (method, status, report)
    assert export_lines(node, "users") == [{"put": "ann", "row": {"name": "Ann"}}]
    assert api.send("PUT", "/store/users/ann", b'{"a": 1}', headers={"If-Unmodified-Since": "Thu, 01 Jan 2026 00:00:00 GMT"})[0] == 200
    assert row(node, "ann", "users") == {"a": 1}


def test_a_client_that_echoes_the_etag_can_write(node):
    create_datasets(node, "cached")
    api = Api(node.http_port, TOKEN)
    for path, has_etag in ("/store/cached/ann", False), ("/v1/kv/ann", True):
        assert api.send("PUT", path, b"{}")[0] == 200
        headers = api.send("GET", path)[1]
        assert ("ETag" in headers) == has_etag and headers["Cache-Control"] == "private, no-cache", headers
        assert api.send("PUT", path, b"{}", headers={"If-Match": headers["ETag"]} if has_etag else {})[0] == 200
    assert "ETag" in api.send("GET", "/store/cached")[1]


def test_a_file_from_a_windows_editor_is_imported_or_its_encoding_is_named(node):
    def import_bytes(content):
        return subprocess.run([HIVEMIND, "store", "import", "saved", "--socket", node.socket], env=ENVIRONMENT, check=False,
                              input=content, capture_output=True)

    create_datasets(node, "saved")
    text = '\ufeff{"put": "a", "row": {"n": 1}}\r\n\r\n{"put": "b", "row": {"n": 2}}\r\n'
    assert b"UTF-16" in import_bytes(text.encode("utf-16-le")).stderr
    assert b"typographic quote" in import_bytes(text.replace('"a"', "\u201ca\u201d").encode()).stderr
    assert import_bytes(text.encode()).returncode == 0
    assert [line["put"] for line in export_lines(node, "saved")] == ["a", "b"]
