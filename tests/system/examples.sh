#!/usr/bin/env bash
# examples.sh HIVEMIND FOLDER: every example configuration is one.
# examples.sh HIVEMIND NGINX_CONF MODULE: so is that of nginx, as nginx itself finds, with its places
# moved to where a test may write. For a page of the manual, its first nginx block is tested.
set -euo pipefail
export PATH=$PATH:/usr/sbin
export ASAN_OPTIONS=intercept_tls_get_addr=0 # as in cluster.py

hivemind=$(realpath "$1")
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
"$hivemind" keygen -o "$place/cluster.key"
if [ $# = 2 ]; then
    count=0
    cp -r "$2" "$place/examples"
    for file in "$place"/examples/*.yaml "$place"/examples/*/*.yaml; do
        sed -i "s|^key_file: [^ ]*|key_file: $place/cluster.key|" "$file"
        "$hivemind" check-config "$file"
        count=$((count + 1))
    done
    [ "$count" -ge 4 ]
    exit
fi

module=$(realpath "$3")
sed -e "s|modules/ngx_hivemind.so|$module|" -e "s|/etc/hivemind|$place|" \
    -e "s|/var/lib/nginx|$place|" -e "s|listen 9611|listen 127.77.1.1:9611|" \
    -e "s|listen 80|listen unix:$place/nginx.sock|" "$2" >"$place/nginx.conf"
if [[ $2 == *.md ]]; then sed -i '1,/^```nginx$/d; /^```$/,$d' "$place/nginx.conf"; fi
nginx -t -p "$place" -c "$place/nginx.conf" -g "pid $place/nginx.pid; error_log stderr notice;"
