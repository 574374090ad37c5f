/* Reads a DNSSEC key in BIND's format: NAME.key contains the DNSKEY record, and NAME.private the
 * private key. */
#include "modules/dns/dnssec/signing_key_file.h"
#include "dns_processor/commands/commands.h"
#include "dns_processor/dnssec/key.h"
#include "dns_processor/records/ldns_records.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define FILE_BYTES_MAX 4096u
#define FLAG_SEP       1u /* Secure Entry Point: the key that the DS record refers to */

/* Reads the key file with extension `end` into a string. Prints an error and returns false on
 * failure. */
static bool read_file(struct hm_cli *cli, const char *path, const char *end,
                      char text[FILE_BYTES_MAX], int *code)
{
    char name[1024];
    size_t size = strlen(path);
    static const char *const ends[] = {".key", ".private"};
    for (size_t i = 0; i < 2; i++) {
        size_t tail = strlen(ends[i]);
        size -= size > tail && strcmp(path + size - tail, ends[i]) == 0 ? tail : 0;
    }
    snprintf(name, sizeof name, "%.*s%s", (int)size, path, end);
    FILE *file = fopen(name, "re");
    if (file) {
        setvbuf(file, NULL, _IONBF, 0); /* avoid stray copies of the secret */
        text[fread(text, 1, FILE_BYTES_MAX - 1, file)] = '\0';
    }
    bool ok = file && !ferror(file);
    if (!ok) {
        *code =
            hm_cli_error(cli, HM_IO, "cannot read %s, which must contain the key's %s: %s", name,
                         strcmp(end, ".key") == 0 ? "DNSKEY record" : "secret", strerror(errno));
    }
    if (file) {
        fclose(file);
    }
    return ok;
}

/* Decodes base64 up to the end of a line. Returns the number of bytes; 0: it is invalid. */
static size_t decode_base64_line(const char *text, uint8_t *out, size_t capacity)
{
    size_t size = 0;
    return sodium_base642bin(out, capacity, text, strcspn(text, "\r\n;"), " \t", &size, NULL,
                             sodium_base64_VARIANT_ORIGINAL) == 0
               ? size
               : 0;
}

/* Parses the first record in the text of a .key file, and appends its data. Appends nothing unless
 * it is a DNSKEY record. */
static void parse_dnskey(char *text, struct hm_buf *out)
{
    if (*text == '\0') {
        return;
    }
    FILE *file = fmemopen(text, strlen(text), "r");
    HM_ASSERT(file != NULL);
    ldns_rr *record = NULL;
    ldns_rdf *origin = NULL; /* ldns stores $ORIGIN here, and crashes if given no place for it */
    uint32_t ttl = 0;
    ldns_status status;
    bool is_skipped; /* a comment, an empty line or a directive */
    do {
        status = ldns_rr_new_frm_fp(&record, file, &ttl, &origin, NULL);
        is_skipped = status == LDNS_STATUS_SYNTAX_EMPTY || status == LDNS_STATUS_SYNTAX_ORIGIN ||
                     status == LDNS_STATUS_SYNTAX_TTL;
    } while (is_skipped && !feof(file));
    ldns_rdf_deep_free(origin);
    if (status == LDNS_STATUS_OK && ldns_rr_get_type(record) == LDNS_RR_TYPE_DNSKEY) {
        hm_ldns_append_data(record, out);
    }
    ldns_rr_free(record);
    fclose(file);
}

size_t hm_dns_command_signing_key(struct hm_cli *cli, const char *path,
                                  uint8_t out[HM_DNSSEC_SECRET_BYTES_MAX], int *code)
{
    char text[FILE_BYTES_MAX];
    HM_LOCAL(hm_buf, dnskey);
    size_t size = 0;
    if (!read_file(cli, path, ".key", text, code)) {
        return 0;
    }
    parse_dnskey(text, &dnskey);
    bool has_key = dnskey.size > HM_DNSSEC_PUBLIC_AT;
    uint16_t flags = has_key ? hm_dns_get16(dnskey.data) : 0;
    uint8_t algorithm = has_key ? dnskey.data[3] : 0;
    size_t public_size = has_key ? dnskey.size - HM_DNSSEC_PUBLIC_AT : 0;
    bool is_p256 = algorithm == HM_DNSSEC_ECDSAP256SHA256;
    if (!(flags & FLAG_SEP) || !(is_p256 || algorithm == HM_DNSSEC_ED25519) ||
        public_size != hm_dnssec_public_size((enum hm_dnssec_algorithm)algorithm)) {
        *code = hm_cli_error(cli, HM_BAD_ARGUMENT,
                             "cannot use the key in %s: expected the key that the DS record "
                             "refers to (DNSKEY flags 257), with algorithm 13 or 15",
                             path);
        return 0;
    }
    if (read_file(cli, path, ".private", text, code)) {
        const uint8_t *public_key = dnskey.data + HM_DNSSEC_PUBLIC_AT;
        const char *secret = strstr(text, "PrivateKey:");
        size = secret
                   ? decode_base64_line(secret + strlen("PrivateKey:"), out, HM_DNSSEC_SEED_BYTES)
                   : 0;
        struct hm_dnssec_key key = {0};
        if (size == HM_DNSSEC_SEED_BYTES && is_p256) {
            memcpy(out + size, public_key, public_size);
            size += public_size;
        } else if (size != HM_DNSSEC_SEED_BYTES ||
                   !hm_dnssec_key_read((struct hm_bytes){out, size}, &key) ||
                   memcmp(key.dnskey + HM_DNSSEC_PUBLIC_AT, public_key, public_size) != 0) {
            *code = hm_cli_error(
                cli, HM_BAD_ARGUMENT,
                "the private key in %s does not match the public key in the .key file", path);
            size = 0;
        }
        hm_wipe(&key, sizeof key);
    }
    sodium_memzero(text, sizeof text);
    return size;
}
