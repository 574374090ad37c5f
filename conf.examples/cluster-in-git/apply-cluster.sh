#!/bin/sh
# Makes the cluster's settings match this directory. Run it as root on one control node, after apply-machine.sh.
set -eu
cd "$(dirname "$0")"

hivemind site apply --prune --yes sites.yaml
hivemind dns import --replace corp.internal.zone corp.internal
hivemind https on --private-ca --zone corp.internal --yes
hivemind vip add 10.0.0.100 --sites
