#!/bin/sh
# A resolver on this machine (systemd-resolved, dnsmasq or unbound) forwards the cluster's zones to the node, by a file that
# `hivemind init` or `hivemind join` wrote. While there is no node, each look-up of such a name would wait for it, for up to 20 s.
# `resolver aside` renames the file, when the node leaves or its package is removed; `resolver back` undoes that when a node
# starts again. The resolvers read no file whose name ends with ~.
set -u
for place in systemd-resolved:/etc/systemd/resolved.conf.d dnsmasq:/etc/dnsmasq.d \
    NetworkManager:/etc/NetworkManager/dnsmasq.d unbound:/etc/unbound/unbound.conf.d; do
    unit=${place%%:*} from=${place#*:}/hivemind.conf
    to=$from~
    if [ "$1" = back ]; then to=$from from=$from~; fi
    grep -qs "^# Forwards the cluster zones to the Hivemind DNS server" "$from" || continue
    if ! mv "$from" "$to" 2>/dev/null; then
        echo "  cannot rename $from, so DNS forwarding in $unit is unchanged. Run \`sudo $0 $1\`."
    elif systemctl is-active --quiet "$unit" && systemctl restart "$unit"; then
        echo "  renamed $from to $to, and restarted $unit"
    fi
done
