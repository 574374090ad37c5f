#!/usr/bin/env bash
# examples.sh HIVEMIND FOLDER: checks that every example configuration is valid.
# examples.sh HIVEMIND NGINX_CONF MODULE: checks the nginx example with nginx itself, after redirecting its paths to a
# writable directory. For a page of the manual, the first nginx block is checked.
set -euo pipefail
export PATH=$PATH:/usr/sbin

hivemind=("$(dirname "$0")/../exe_wrapper.sh" "$(realpath "$1")")
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
"${hivemind[@]}" keygen --cluster "$place"
if [ $# = 2 ]; then
    count=0
    cp -r "$2" "$place/examples"
    for file in "$place"/examples/*.yaml "$place"/examples/*/*.yaml; do
        if [[ $file = */compose.yaml || $file = */sites.yaml ]]; then continue; fi # these files configure no node
        sed -i "s|/etc/hivemind/|$place/|; s|/tmp/hivemind-demo/|$place/|" "$file"
        "${hivemind[@]}" check-config "$file"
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
"${HIVEMIND_NGINX:-nginx}" -t -p "$place" -c "$place/nginx.conf" -g "pid $place/nginx.pid; error_log stderr notice;"
