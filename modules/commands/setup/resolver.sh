#!/bin/sh
# A local resolver (systemd-resolved, dnsmasq or unbound) forwards the cluster's zones to the node, as configured in a
# file from `hivemind init` or `hivemind join`. Without a running node, each lookup in these zones would wait for up to
# 20 s.
# `resolver aside` disables the file when the node leaves or its package is removed, by appending ~ to the name.
# Resolvers ignore such files. `resolver back` enables the file when a node starts again.
# reset-failed clears systemd's start rate limit, which would otherwise leave the resolver stopped after several restarts.
set -u
for place in systemd-resolved:/etc/dnssec-trust-anchors.d/hivemind.negative systemd-resolved:/etc/systemd/resolved.conf.d/hivemind.conf \
    dnsmasq:/etc/dnsmasq.d/hivemind.conf NetworkManager:/etc/NetworkManager/dnsmasq.d/hivemind.conf \
    unbound:/etc/unbound/unbound.conf.d/hivemind.conf; do
    unit=${place%%:*} from=${place#*:}
    to=$from~
    if [ "$1" = back ]; then to=$from from=$from~; fi
    grep -qs "^# Forwards the cluster zones to the Hivemind DNS server" "$from" || continue
    if ! mv "$from" "$to" 2>/dev/null; then
        echo "  cannot rename $from, so DNS forwarding in $unit is unchanged. Run \`sudo $0 $1\`."
    elif systemctl is-active --quiet "$unit" && systemctl reset-failed "$unit" && systemctl restart "$unit"; then
        echo "  renamed $from to $to, and restarted $unit"
    fi
done
