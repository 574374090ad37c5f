#!/usr/bin/env bash
# demo.sh BUILD [--once | blog | federation]: the whole cluster on loopback, the example application, or three data
# centres; see demo.py, and blog_sites.py and federation_sites.py in the tests of the modules.
set -euo pipefail
python=$(dirname "$0")/../python.sh
if [[ "${2:-}" = blog || "${2:-}" = federation ]]; then
    HIVEMIND_BUILD=$1 exec "$python" "$(dirname "$0")"/../../modules/*/*/tests/"${2}_sites.py"
fi
exec "$python" "$(dirname "$0")/demo.py" "$@"
