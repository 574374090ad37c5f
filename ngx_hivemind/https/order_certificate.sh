# Obtains a certificate with Debian's uacme, for certificate_orders.c. The variable KEY contains the ACME account's
# private key. The environment provides DIR (a directory in memory), SITE, the CA's URL, EAB (external account binding),
# PROOF (the challenge type) and HAS (the current certificate, unless it is due for renewal).
# The file `result` receives the certificate and its key, or the CA's last error. If the CA is unreachable, the file
# `silence` receives the reason instead; uacme itself would wait indefinitely. A reboot can leave stale directories.
#
# If a certificate exists, uacme renews it only when the CA requests that (RFC 9773). Otherwise `result` stays empty.
#
# After the account key (five lines), KEY may contain the keys of former accounts that a revoked node knows. An order
# that replaces an EXPOSED certificate deactivates these accounts, because the CA would continue to issue certificates
# to them for validated names.
umask 077
# Any nginx node may have chosen the CA, and the CA supplies further URLs. A failing proxy restricts libcurl to HTTP,
# because protocols such as gopher can send arbitrary bytes.
for scheme in gopher gophers dict telnet ftp ftps tftp smtp smtps imap imaps pop3 pop3s ldap ldaps mqtt rtsp smb smbs scp sftp; do export "${scheme}_proxy=none://x"; done
cd "$DIR" && mkdir private && printf '%s\n' "$KEY" | sed 5q >private/key.pem || exit 1
find "${DIR%/*}" -maxdepth 1 -name 'hivemind-acme-*' -mmin +9 -exec rm -rf {} +

# uacme's hook is the shell, because files in this directory may not be executable. The hook receives METHOD TYPE NAME
# TOKEN TEXT, and runs the file named METHOD. That file writes "NAME TEXT" to `proof`, and waits for a line in `proved`:
# "ok", or the reason why the CA would not see the challenge response.
cat >begin <<'END'
[ "$1" = "$PROOF" ] || exit 1
printf '%s' "$2 $4" >name && mv name proof
until read -r how <proved; do [ -e begin ] && sleep 0.1 || exit; done 2>/dev/null
[ "$how" = ok ] || { echo "$how" >&2; exit 1; }
END
: >./done
: >failed

# Run in the foreground, because the node kills the whole process group when it exits.
act() { timeout --foreground "$1" "${UACME:-/usr/bin/uacme}" -y -t EC -d 1 -h /bin/sh -c . -a "$URL" "$2" ${3:+"$3"} ${4:+"$4"} 2>said; }
ask() { act 30 "$@" new || grep -q 'already exists' said; }
register() { ask "$@" || { grep -q 'failed to create account' said && ask "$@"; }; } # another nginx node may register concurrently
end_account() { printf '%s\n' "$KEY" | sed -n "$1p" >private/key.pem && grep -q BEGIN private/key.pem && act 10 deactivate; }
# Before version 1.8.0, uacme aborts at a challenge without a token, such as dns-persist-01, and Let's Encrypt shuffles the
# challenges in each response. No other error is repeated, because the CA limits the rate of failed validations.
issue() {
    for _ in 1 2 3 4 5 6; do
        act 120 -- issue "$SITE"
        code=$?
        [ $code != 124 ] && [ ! -e proof ] && grep -q 'failed to parse challenge' said || break
    done
    if [ $code = 124 ] && [ -e proof ]; then # a CA such as step-ca leaves a failed challenge pending
        echo "the CA did not validate the $PROOF challenge and issue the certificate within 2 minutes: check that $needed" >said
    fi
    return $code
}
name=${SITE#[*].}
needed="the CA can reach port 80 of $name"
[ "$PROOF" = http-01 ] || needed='the CA can reach the DNS servers of this cluster'
to=result
# All local users can read uacme's arguments, so pass EAB only if the CA has just requested it.
if register || { [ "$EAB" ] && grep -qi external said && register -e "$EAB"; }; then
    [ ! "$EXPOSED" ] || (mkdir -p _former/private && cd _former && for lines in 6,10 11,15 16,20; do end_account $lines; done)
    [ ! "$HAS" ] || { mkdir "$name" && echo "$HAS" >"$name/cert.pem"; }
    issue && cat "$name/cert.pem" "private/$name/key.pem" >said
    [ $? = 1 ] && [ "$HAS" ] && : >said # renewal is not due
else
    to=silence
fi
words=$(sed -n 's/\\"/\x27/g; s/.*"detail": *"\([^"]*\).*/\1/p
s/.*peer cert.*/the TLS certificate of the CA is not trusted: see `hivemind help https`/p' said | tail -n 1)
if grep -q 'acme:error:dns"' said; then
    record='an A or AAAA record that points to nginx'
    [ "$PROOF" = http-01 ] || record='NS records that point to the DNS servers of this cluster'
    words="the CA cannot resolve $name: add $record at your DNS provider"
fi
[ ! "$words" ] || printf '%s\n' "$words" >said
mv said $to
{ sleep 30; rm -rf "$DIR"; } &
