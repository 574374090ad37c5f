"""Zone files that use most of the master file syntax, and queries for their records."""

# As people write them: relative and missing names, parentheses, comments, files in files.
FILE = """
$TTL 1h
@       IN SOA ns1 host.example. (
                2024010101 ; serial
                1h 15m 1w 1h )
        IN NS ns1
        NS ns1.corp.internal.
@       MX 10 mail
        TXT "v=spf1 mx -all" "a;b"
ns1     A 127.0.0.1
mail    300 IN A 10.0.0.25
        IN 300 AAAA fd00::25
mail.corp.internal A 10.0.0.99 ; mail.corp.internal.corp.internal.
www     CNAME mail
*.wild  A 10.0.0.2
key     TXT ( "one"
              "two" )
lab     NS ns.lab
ns.lab  A 10.0.0.53
odd     TYPE65280 \\# 4 0a0b0c0d
$INCLUDE more/hosts.zone hosts.corp.internal.
last    A 10.0.0.9
"""
# Types whose names not every server knows.
RARE = """
rare    DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=
rare    OPENPGPKEY AAECAw==
rare    APL 1:10.0.0.0/8
rare    CSYNC 66 3 A NS AAAA
rare    EUI48 00-00-5e-00-53-2a
rare    HIP 2 200100107B1A74DF365639CC39F1D578 AAEC
"""
INCLUDED = """
a       A 10.1.0.1
b       A 10.1.0.2
        SRV 0 5 389 a
$ORIGIN deep.hosts.corp.internal.
c       CNAME a.hosts.corp.internal.
"""
QUERIES = """@ MX|@ TXT|ns1 A|mail A|mail AAAA|mail.corp.internal A|www A|x.wild A|key TXT|x.lab A|odd TYPE65280
a.hosts A|b.hosts A|b.hosts SRV|c.deep.hosts A|c.deep.hosts CNAME|last A|nobody A|hosts A"""


def write_files(directory):
    """Writes FILE and the file that it includes, and returns the path of FILE."""
    (directory / "more").mkdir()
    (directory / "more" / "hosts.zone").write_text(INCLUDED)
    (directory / "corp.zone").write_text(FILE)
    return directory / "corp.zone"
