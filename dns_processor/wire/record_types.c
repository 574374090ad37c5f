#include "dns_processor/wire/record_types.h"

#include "dns_processor/wire/packet.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* Numbers are from the IANA registry "DNS Parameters". BIND, NSD and Knot support these names,
 * so they can load exported zone files. */
static const struct hm_dns_record_type types[] = {
    {HM_DNS_A, false, 0, "A", "4", "10.0.0.25"},
    {HM_DNS_NS, true, 0, "NS", "n", "ns.lab"},
    {3, false, 0, "MD", "n", NULL},
    {4, false, 0, "MF", "n", NULL},
    {HM_DNS_CNAME, false, 0, "CNAME", "n", "proxy"},
    {HM_DNS_SOA, false, 0, "SOA", "nnlllll", NULL},
    {7, false, 0, "MB", "n", NULL},
    {8, false, 0, "MG", "n", NULL},
    {9, false, 0, "MR", "n", NULL},
    {HM_DNS_PTR, false, 0, "PTR", "n", "mail"},
    {13, false, 0, "HINFO", "tt", NULL},
    {14, false, 0, "MINFO", "nn", NULL},
    {HM_DNS_MX, true, 2, "MX", "sn", "10 mail"},
    {HM_DNS_TXT, false, 0, "TXT", "T", "\"up to 255 letters\" \"the next ones\""},
    {17, false, 0, "RP", "nn", "admin text"},
    {18, false, 0, "AFSDB", "sn", "1 afs"},
    {21, false, 0, "RT", "sn", NULL},
    {25, false, 0, "KEY", "sbaB", NULL},
    {26, false, 0, "PX", "snn", NULL},
    {HM_DNS_AAAA, false, 0, "AAAA", "6", "fd00::25"},
    {29, false, 0, "LOC", "L", "52 22 23 N 4 53 32 E 10m"},
    {HM_DNS_SRV, true, 6, "SRV", "sssn", "10 100 5060 sip"},
    {35, false, 0, "NAPTR", "sstttn", "10 100 \"s\" \"SIP+D2U\" \"\" _sip._udp"},
    {36, false, 0, "KX", "sn", "10 kx"},
    {37, false, 0, "CERT", "csaB", NULL},
    {HM_DNS_DNAME, false, 0, "DNAME", "n", "new"},
    {42, false, 0, "APL", "*", NULL},
    {HM_DNS_DS, false, 0, "DS", "sabx", NULL},
    {44, false, 0, "SSHFP", "bbx", NULL},
    {45, false, 0, "IPSECKEY", "bbb*", NULL},
    {HM_DNS_RRSIG, false, 0, "RRSIG", "*", NULL},
    {HM_DNS_NSEC, false, 0, "NSEC", "*", NULL},
    {48, false, 0, "DNSKEY", "sbaB", NULL},
    {49, false, 0, "DHCID", "B", NULL},
    {HM_DNS_NSEC3, false, 0, "NSEC3", "*", NULL},
    {HM_DNS_NSEC3PARAM, false, 0, "NSEC3PARAM", "*", NULL},
    {52, false, 0, "TLSA", "bbbx", NULL},
    {53, false, 0, "SMIMEA", "bbbx", NULL},
    {59, false, 0, "CDS", "sabx", NULL},
    {60, false, 0, "CDNSKEY", "sbaB", NULL},
    {61, false, 0, "OPENPGPKEY", "B", NULL},
    {62, false, 0, "CSYNC", "ls*", NULL},
    {63, false, 0, "ZONEMD", "lbbx", NULL},
    {HM_DNS_SVCB, false, 0, "SVCB", "sn*", "1 web alpn=h2"},
    {HM_DNS_HTTPS, false, 0, "HTTPS", "sn*", "1 . alpn=h2"},
    {99, false, 0, "SPF", "T", NULL},
    {104, false, 0, "NID", "s*", NULL},
    {105, false, 0, "L32", "s4", NULL},
    {106, false, 0, "L64", "s*", NULL},
    {107, false, 0, "LP", "s*", NULL},
    {108, false, 0, "EUI48", "*", NULL},
    {109, false, 0, "EUI64", "*", NULL},
    {251, false, 0, "IXFR", "", NULL},
    {252, false, 0, "AXFR", "", NULL},
    {HM_DNS_ANY, false, 0, "ANY", "", NULL},
    {256, false, 0, "URI", "ssr", "10 1 \"ftp://ftp.example.org/\""},
    {257, false, 0, "CAA", "bwr", "0 issue \"ca.example.org\""},
};

const struct hm_dns_record_type *hm_dns_type_find(uint16_t number)
{
    return HM_FIND(types, HM_COUNT(types), type, type->number == number);
}

const char *hm_dns_type_text(uint16_t number, char text[HM_DNS_TYPE_TEXT_BYTES])
{
    const struct hm_dns_record_type *type = hm_dns_type_find(number);
    if (type) {
        snprintf(text, HM_DNS_TYPE_TEXT_BYTES, "%s", type->name);
    } else {
        snprintf(text, HM_DNS_TYPE_TEXT_BYTES, "TYPE%u", number);
    }
    return text;
}

uint16_t hm_dns_type_read(const char *text)
{
    const struct hm_dns_record_type *named =
        HM_FIND(types, HM_COUNT(types), type, strcasecmp(type->name, text) == 0);
    if (named) {
        return named->number;
    }
    if (strncasecmp(text, "TYPE", 4) != 0 || text[4] < '0' || text[4] > '9') {
        return 0;
    }
    char *end;
    unsigned long number = strtoul(text + 4, &end, 10);
    return *end || number > UINT16_MAX ? 0 : (uint16_t)number;
}
