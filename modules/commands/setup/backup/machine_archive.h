/* The format of a backup's file `machine`, which has the configuration of one machine. No I/O.
 *
 *   "HMMACHIN" | format u8 | machine_header | sealed machine_payload | CRC-32C u32
 *
 * The seal is XChaCha20-Poly1305 with a key that is derived from the cluster key, and also covers
 * the bytes before it. The checksum tells damage from a wrong key. Every member has the cluster
 * key, and so does a revoked machine, so the payload is untrusted even after it was opened. */
#pragma once

#include "core/base/bytes.h"
#include "core/crypto/seal.h"

#define HM_MACHINE_FILE "machine"

constexpr size_t HM_MACHINE_MEMBER_BYTES_MAX = 16u << 20;
constexpr size_t HM_MACHINE_BYTES_MAX = 256u << 20; /* of the whole file */
constexpr uint32_t HM_MACHINE_MEMBERS_MAX = 65536;
constexpr uint32_t HM_MACHINE_ROLES_MAX = 64;

/* clang-format off */
HM_CODEC_MESSAGE(machine_header, "What a machine must know before it has the cluster key",
    HM_FIELD(u32, key, "ID of the cluster key")
    HM_FIELD(u64, cluster, "ID of the cluster")
    HM_FIELD(name, name, "name of the node")
    HM_LIST(name, roles, HM_MACHINE_ROLES_MAX, "roles of hivemind.yaml, and nginx if it is a member")
    HM_FIELD(bytes, nonce, "random")
    HM_FIELD(u64, sealed_bytes, "size of the sealed payload"))

HM_CODEC_MESSAGE(machine_link, "A symbolic link whose target the archive has instead",
    HM_FIELD(text, path, "absolute path of the link")
    HM_FIELD(text, target, "absolute path of the target")
    HM_FIELD(flag, is_private, "a directory above the target excludes other users")
    HM_FIELD(text, group, "the group that this directory admits; empty: none"))

HM_CODEC_MESSAGE(machine_payload, "The encrypted part",
    HM_FIELD(addr, address, "last address of the node; may be none")
    HM_FIELD(text, nginx_directory, "directory of nginx.conf")
    HM_FIELD(flag, reads_containers, "the unit hivemind-containers is enabled")
    HM_FIELD(bytes, announcements, "the node's file with the announced services")
    HM_FIELD(bytes, drains, "the node's file with the drained instances")
    HM_LIST(machine_link, links, HM_MACHINE_MEMBERS_MAX, "")
    HM_FIELD(rest, tar, "the files, with paths that are relative to /"))
/* clang-format on */

/* The directories that an archive may contain. Only the first two are ever installed. */
enum hm_machine_area : uint8_t {
    HM_MACHINE_CONFIGURATION,  /* /etc/hivemind */
    HM_MACHINE_NGINX_INCLUDES, /* nginx's hivemind.d */
    HM_MACHINE_NGINX,          /* the rest of nginx's directory */
    HM_MACHINE_UNITS,          /* /etc/systemd/system */
};

struct hm_machine_member {
    const char *path;     /* absolute, on the former machine */
    const char *relative; /* the end of `path`, below the area's directory; empty: that directory */
    const char *user;
    const char *group;
    const char *link_target; /* nullptr: the member was not a link */
    struct hm_bytes content;
    uint16_t mode; /* only the bits 0777 */
    bool is_directory;
    enum hm_machine_area area;
};

/* All zero: empty. */
struct hm_machine_archive {
    struct hm_machine_header header;
    struct hm_bytes prefix; /* the bytes of the file before `sealed` */
    struct hm_bytes sealed;
    /* The following fields are set once the archive is open. */
    struct hm_machine_payload payload;
    struct hm_machine_member *members; /* sorted by path, so a directory precedes its files */
    size_t member_count;
    struct hm_buf plain;
    struct hm_arena arena;
};

/* Returns true for an absolute path without control characters, and without a component that is
 * empty, "." or "..", or too long for a temporary name. */
[[nodiscard]] bool hm_machine_path_is_valid(struct hm_bytes path);
/* Returns true for the files of the cluster key, which no archive contains. */
[[nodiscard]] bool hm_machine_path_is_key(const char *path);

/* Appends the file to `out`. Of `header`, only the cluster, the name and the roles are used. */
void hm_machine_archive_seal(struct hm_machine_header header,
                             const struct hm_machine_payload *payload, const struct hm_key *key,
                             struct hm_buf *out);

/* Verifies the size and the checksum of a file, and reads its header into the empty `archive`,
 * which then points into `file`. Returns HM_DAMAGED or HM_WRONG_FEATURE, with a clause in `cause`.
 */
[[nodiscard]] enum hm_status hm_machine_archive_read_header(struct hm_bytes file,
                                                            struct hm_machine_archive *archive,
                                                            struct hm_buf *cause);
/* Decrypts an archive whose header was read, with either line of `key`, and validates all members.
 * Returns HM_UNSEALED if the archive has another key, or HM_DAMAGED, with a clause in `cause`. */
[[nodiscard]] enum hm_status hm_machine_archive_open(struct hm_machine_archive *archive,
                                                     const struct hm_key *key,
                                                     struct hm_buf *cause);
/* Returns the member of an open archive with this path below its area, or nullptr. */
const struct hm_machine_member *hm_machine_archive_find(const struct hm_machine_archive *archive,
                                                        enum hm_machine_area area,
                                                        const char *relative);
/* Returns true if the header lists the role. */
[[nodiscard]] bool hm_machine_archive_has_role(const struct hm_machine_archive *archive,
                                               const char *role);
/* Wipes and frees the decrypted content. */
void hm_machine_archive_fini(struct hm_machine_archive *archive);
