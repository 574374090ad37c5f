# Orders a certificate for certificate_orders.c, with Debian's uacme. The variable KEY has the private key of the ACME account, and the
# environment the directory DIR, in memory, SITE, URL, what the authority wants of a new account (EAB), the kind of PROOF, and the certificate that the site HAS, if that is not due yet. The
# file `result` gets the certificate and its key, or the authority's last words; or `silence` says why this machine does not reach the
# authority. uacme itself would wait for ever for a silent one. A machine's restart leaves directories behind.
#
# With a certificate uacme orders another one only if the authority wants that (RFC 9773), and `result` stays empty otherwise.
#
# Behind the account's key, which takes five lines, KEY may have those of former accounts that a revoked machine knows. An order that replaces
# an EXPOSED certificate ends them, as the authority would go on giving them certificates for names that they have proved.
umask 077
# Any nginx may have named the authority, which names further URLs: a proxy that fails keeps libcurl to HTTP, since gopher sends any bytes.
for scheme in gopher gophers dict telnet ftp ftps tftp smtp smtps imap imaps pop3 pop3s ldap ldaps mqtt rtsp smb smbs scp sftp; do export "${scheme}_proxy=none://x"; done
cd "$DIR" && mkdir private && printf '%s\n' "$KEY" | sed 5q >private/key.pem || exit 1
find "${DIR%/*}" -maxdepth 1 -name 'hivemind-acme-*' -mmin +9 -exec rm -rf {} +

# uacme's hook is the shell, as no file here may be executable. It gets METHOD TYPE NAME TOKEN TEXT, and runs the file of that method, which
# writes "NAME TEXT" to the file `proof`, and waits for a line in `proved`: "ok", or why the authority would not see the text.
cat >begin <<'END'
[ "$1" = "$PROOF" ] || exit 1
printf '%s' "$2 $4" >name && mv name proof
until read -r how <proved; do [ -e begin ] && sleep 0.1 || exit; done 2>/dev/null
[ "$how" = ok ] || { echo "$how" >&2; exit 1; }
END
: >done
: >failed

# In the foreground: the node that ends kills the whole process group.
act() { timeout --foreground "$1" "${UACME:-/usr/bin/uacme}" -y -t EC -d 1 -h /bin/sh -c . -a "$URL" "$2" ${3:+"$3"} ${4:+"$4"} 2>said; }
ask() { act 30 "$@" new || grep -q 'already exists' said; }
register() { ask "$@" || { grep -q 'failed to create account' said && ask "$@"; }; } # another nginx may do the same just now
end_account() { printf '%s\n' "$KEY" | sed -n "$1p" >private/key.pem && grep -q BEGIN private/key.pem && act 10 deactivate; }
name=${SITE#[*].}
to=result
# All users of this machine can read what uacme has as an argument: only an authority that asks for EAB just now gets it.
if register || { [ "$EAB" ] && grep -qi external said && register -e "$EAB"; }; then
    [ ! "$EXPOSED" ] || (mkdir -p _former/private && cd _former && for lines in 6,10 11,15 16,20; do end_account $lines; done)
    [ ! "$HAS" ] || { mkdir "$name" && echo "$HAS" >"$name/cert.pem"; }
    act 120 -- issue "$SITE" && cat "$name/cert.pem" "private/$name/key.pem" >said
    [ $? = 1 ] && [ "$HAS" ] && : >said # it is not due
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
