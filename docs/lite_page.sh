#!/bin/sh
# lite_page.sh HIVEMIND-LITE: hivemind-lite(1), generated from its --help output.
set -eu
version=$("$1" --version)
"$1" --help | awk -v version="$version" '
    function literal(text) {
        gsub(/\\/, "\\e", text)
        gsub(/-/, "\\-", text)
        return text
    }
    NR == 1 {
        print ".TH \"HIVEMIND\\-LITE\" 1 \"\" \"" version "\" \"Hivemind\""
        print ".nh\n.ad l\n.SH NAME\nhivemind\\-lite \\- announce services to a Hivemind cluster without running a node"
        sub(/^Usage: /, "")
        print ".SH SYNOPSIS\n" literal($0) "\n.SH DESCRIPTION"
        next
    }
    # "  -n, --name=NAME          text", and its continuation lines
    /^  +--?[a-zA-Z]/ {
        if (!options++) print ".SH OPTIONS"
        sub(/^ +/, "")
        at = match($0, /  +|\.\. /)
        print ".TP\n\\fB" literal(at ? substr($0, 1, at - 1 + 2 * (substr($0, at, 1) == ".")) : $0) "\\fR"
        if (at) print literal(substr($0, at + RLENGTH))
        else print "Print this help, or the version."
        next
    }
    /^$/ { if (options) print ".SH EXIT STATUS"; next }
    { sub(/^ +/, ""); print literal($0) }
    END { print ".SH SEE ALSO\n.BR hivemind (1)" }'
