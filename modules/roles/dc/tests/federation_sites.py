"""The federation demo: three data centers in network namespaces, each with a web service under the same name."""

import os
import signal
import sys

import namespaces
import requirements
from cluster import BUILD, until
from federation_cluster import assert_output, site, three

TEXT = "dns: {listen: ['127.0.0.1:5353'], zones: [{name: example}]}\n"


def main():
    if namespace_error := requirements.unavailable_reason("networks"):
        sys.exit(f"demo federation: this needs root, and network namespaces ({namespace_error})")
    namespaces.enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with three(1, [TEXT] * 3, roles="control, dc, dns, host") as dcs:
        print("-- starting three data centers: ber, sto and dc-1", flush=True)
        names = ("ber", "sto", "dc-1")
        for dc in dcs:
            until("it has its state", lambda dc=dc: "dc-0" in dc.rows())
        for name, dc in list(zip(names, dcs))[1:]:
            assert_output(dcs[0].dc("add", site(name, dc), "--as", "ber"), "is a member")
        for number, dc in enumerate(dcs, 1):
            until("it is a member", lambda dc=dc: len(dc.rows()) == 3)
            dc.node().cli("announce", "web", "80")
            assert_output(dc.dc("gip", "add", "shop.example", "--service", "web", "--address", f"203.0.113.{number}"), "is a GIP")
        for dc in dcs:
            until("it answers", lambda dc=dc: "203.0.113." in dc.node().cli("dns query", "shop.example", "A").stdout)
        print("\nEach data center resolves shop.example to its own address, 203.0.113.1 to 3. In another terminal:\n")
        print(f"  alias hivemind={os.path.abspath(BUILD)}/bin/hivemind")
        for name, dc in zip(names, dcs):
            print(f"  {name.replace('-', '')}={dc.node().socket}    # kill -9 {dc.node().process.pid} stops {name}")
        print("""
  hivemind dc list --socket $ber
  hivemind dns query shop.example A --socket $ber
  hivemind withdraw web --socket $ber           # deregister web in ber, then repeat the query
  hivemind dc drain --socket $sto               # drain sto for maintenance
  hivemind dc undrain --socket $sto

Press Ctrl-C to stop the demo.""", flush=True)
        signal.signal(signal.SIGINT, lambda *_: print("\nstopping"))
        signal.pause()


if __name__ == "__main__":
    main()
