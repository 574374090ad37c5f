# Deactivates the ACME account at each CA with uacme, for `hivemind https account rotate`. $ACCOUNT has the CA URLs on
# its first line, then the private key; it is empty without an account. Succeeds only if every CA has deactivated the
# account or reports it as unknown or deactivated (RFC 8555, 7.3.1 and 7.3.6). Otherwise prints the CA and the reason.
set -f
[ "$ACCOUNT" ] || exit 0
deactivated=
# Allow only HTTP and HTTPS, as in order_certificate.sh.
for scheme in gopher gophers dict telnet ftp ftps tftp smtp smtps imap imaps pop3 pop3s ldap ldaps mqtt rtsp smb smbs scp sftp; do
    export "${scheme}_proxy=none://x"
done
urls=$(echo "$ACCOUNT" | sed -n 1p)
if [ -z "$urls" ]; then
    echo 'an unknown CA. First configure the CA with `hivemind https on`'
    exit 1
fi
umask 077
dir=$(mktemp -d /dev/shm/hivemind-acme-XXXXXX) && cd "$dir" || exit 1
trap 'rm -rf "$dir"' EXIT PIPE
mkdir private
echo "$ACCOUNT" | sed '1d;6q' >private/key.pem
for url in $urls; do
    url=${url%%#*}
    echo 'no answer' >output
    if ! timeout 30 uacme -n -c . -a "$url" deactivate >>output 2>&1 &&
        ! grep -qE 'acme:error:(accountDoesNotExist|unauthorized)|no account' output; then
        echo "$url: $(grep -o 'acme:error:[A-Za-z]*' output || tail -n 1 output)"
        [ -z "$deactivated" ] || echo "The account is already deactivated at$deactivated, where certificate requests now fail."
        echo 'To skip a CA that you no longer use, run `hivemind https off`, enable your CA again, and repeat this command.'
        exit 1
    fi
    deactivated="$deactivated $url"
done
