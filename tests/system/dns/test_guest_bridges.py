"""Tests on which bridges a DNS server with default addresses listens."""

import pathlib
import subprocess

import pytest

from cluster import Cluster, until
from dnsquery import serial

pytestmark = pytest.mark.namespaces("net")

ZONE = "corp.internal"
NODE, GUESTS, UPLINK, LAST = "10.9.0.1", "192.168.122.1", "10.8.0.1", "10.7.0.1"


def add_interface(name, address, kind="bridge"):
    subprocess.run(f"ip link add {name} type {kind} && ip address add {address}/24 dev {name} && ip link set {name} up",
                   shell=True, check=True)


def test_dns_leaves_port_53_of_a_guest_bridge_free():
    subprocess.run(["mount", "-t", "sysfs", "none", "/sys"], check=True)  # shows the interfaces of this namespace
    add_interface("br0", NODE)
    add_interface("uplink", UPLINK)
    subprocess.run(["ip", "route", "add", "default", "dev", "uplink"], check=True)
    with Cluster() as cluster:
        cluster.add("n1", 9610, "control, dns", f"control: {{bootstrap: true}}\ndns: {{zones: [{{name: {ZONE}}}]}}\n", host=NODE).start()
        for address in NODE, UPLINK:
            until(f"DNS answers at {address}", lambda address=address: serial((address, 53), ZONE))
        add_interface("virbr0", GUESTS)
        add_interface("eth1", LAST, "veth")
        until("DNS answers at an address that was added later", lambda: serial((LAST, 53), ZONE))
        assert serial((GUESTS, 53), ZONE) is None


def test_dns_listens_on_a_bridge_with_a_physical_bond_or_vlan_port():
    """A namespace has no physical device, so a tmpfs stands in for the entries of sysfs."""
    ports = {"physical": "lower_eth0/device", "bonded": "lower_bond0/lower_eth0/device",
             "tagged": "lower_bond0.7/lower_bond0/lower_eth0/device", "guests": "lower_veth0"}
    addresses = {name: f"10.6.{number}.1" for number, name in enumerate(ports)}
    subprocess.run(["mount", "-t", "tmpfs", "none", "/sys/class/net"], check=True)
    try:
        for name, port in ports.items():
            add_interface(name, addresses[name])
            for entry in "bridge", port:
                pathlib.Path("/sys/class/net", name, entry).mkdir(parents=True)
        add_interface("eth2", "10.5.0.1", "veth")
        with Cluster() as cluster:
            cluster.add("n1", 9610, "control, dns", f"control: {{bootstrap: true}}\ndns: {{zones: [{{name: {ZONE}}}]}}\n", host="10.5.0.1").start()
            for name in "physical", "bonded", "tagged":
                until(f"DNS answers on the bridge {name}", lambda name=name: serial((addresses[name], 53), ZONE))
            assert serial((addresses["guests"], 53), ZONE) is None
    finally:
        subprocess.run(["umount", "/sys/class/net"], check=True)
