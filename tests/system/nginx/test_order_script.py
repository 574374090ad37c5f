"""How order_certificate.sh handles the failures of uacme, which a script replaces here."""

import os
import signal
import subprocess

import pytest

from paths import ROOT

SCRIPT = (ROOT / "ngx_hivemind/https/order_certificate.sh").read_text()
CLIENT = """#!/bin/sh
case "$*" in *" issue "*) ;; *) exit 0 ;; esac
echo >>attempts
[ "$(wc -l <attempts)" -gt "$FAILURES" ] || { eval "$FAILURE"; }
mkdir -p shop.example private/shop.example
echo certificate >shop.example/cert.pem
echo key >private/shop.example/key.pem
"""
NO_TOKEN = "echo 'uacme: failed to parse challenge' >&2; exit 2"
TIMEOUT = "exit 124"  # the exit code of timeout(1)


@pytest.mark.parametrize("failure, failures, attempts, result", [
    (NO_TOKEN, 5, 6, "certificate\nkey\n"),
    (NO_TOKEN, 6, 6, "uacme: failed to parse challenge\n"),
    ("echo 'uacme: failed to authorize' >&2; exit 2", 1, 1, "uacme: failed to authorize\n"),
    (f": >proof; {TIMEOUT}", 1, 1, "the CA did not validate the http-01 challenge and issue the certificate within 2 minutes: "
                                   "check that the CA can reach port 80 of shop.example\n"),
    (TIMEOUT, 1, 1, ""),
], ids=["no-token", "never-a-token", "other-error", "pending-challenge", "no-response"])
def test_a_failure_is_repeated_or_explained(tmp_path, failure, failures, attempts, result):
    client, order = tmp_path / "uacme", tmp_path / "order"
    client.write_text(CLIENT)
    client.chmod(0o755)
    order.mkdir()
    env = {"PATH": os.environ["PATH"], "DIR": str(order), "SITE": "shop.example", "URL": "https://ca.invalid", "PROOF": "http-01",
           "UACME": str(client), "FAILURE": failure, "FAILURES": str(failures)}
    with subprocess.Popen(["/bin/sh", "-c", SCRIPT], env=env, start_new_session=True) as shell:
        assert shell.wait() == 0
        os.killpg(shell.pid, signal.SIGKILL)  # the delayed removal of the directory
    assert (order / "result").read_text() == result
    assert (order / "attempts").read_text().count("\n") == attempts
