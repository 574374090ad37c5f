#!/usr/bin/env bash
# repository.sh DIR [KEY]: turns the packages in DIR into an apt repository, signed with the gpg key KEY or with a key that
# is generated once per user. Clients install DIR/hivemind.sources. The web server replaces ADDRESS in that file
# when it serves the file (docs/how-to/apt-repository.md), so publishing a release does not overwrite the address.
set -euo pipefail
cd "$1"
key=${2:-}
if [ -z "$key" ]; then
    key=packages@hivemind
    export GNUPGHOME=${XDG_DATA_HOME:-$HOME/.local/share}/hivemind/gnupg
    install -d -m 700 "$GNUPGHOME"
    if ! gpg --list-secret-keys "$key" >/dev/null 2>&1; then
        gpg --batch --quiet --passphrase '' --quick-generate-key "Hivemind packages <$key>" ed25519 sign never
    fi
fi
rm -f Packages Release InRelease hivemind.sources
dpkg-scanpackages --multiversion . >Packages 2>/dev/null
{
    echo "Origin: Hivemind
Label: Hivemind
Suite: hivemind
Date: $(LC_ALL=C date -Ru)
SHA256:"
    echo " $(sha256sum <Packages | cut -d' ' -f1) $(stat -c %s Packages) Packages"
} >Release
gpg --batch --yes --quiet --local-user "$key" --clearsign --output InRelease Release
rm Release
{
    echo "Types: deb
URIs: http://ADDRESS:8081/
Suites: ./
Signed-By:"
    gpg --armor --export "$key" | sed 's/^$/./; s/^/ /'
} >hivemind.sources
if [ -n "${GNUPGHOME:-}" ]; then gpgconf --kill all; fi
