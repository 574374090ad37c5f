"""Transfers a zone with dig."""

import subprocess

ZONE = "corp.internal"


def transferred(port, host="127.0.0.1", key=None, query=(ZONE, "AXFR")):
    """All records of an answer but the SOA, in order; by default the whole zone."""
    done = subprocess.run(["dig", f"@{host}", "-p", str(port), *(["-k", key] if key else []), "+noall", "+answer",
                           "+time=5", "+tries=1", *query], stdout=subprocess.PIPE, text=True, check=False)
    lines = [line.lower().split() for line in done.stdout.splitlines() if line and not line.startswith(";")]
    return sorted(" ".join(words) for words in lines if words[3] != "soa")
