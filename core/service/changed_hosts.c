#include "core/service/changed_hosts.h"

#include "core/base/bytes.h"
#include "core/base/memory.h"

size_t hm_splice_instances_min()
{
    return 256;
}

static size_t find_position(const struct hm_changed_hosts *hosts, struct hm_bytes name)
{
    return HM_SEARCH(hosts->count, at,
                     hm_bytes_compare(hm_name_bytes(&hosts->names[at]), name) < 0);
}

bool hm_changed_hosts_have(const struct hm_changed_hosts *hosts, struct hm_bytes name)
{
    const size_t at = find_position(hosts, name);
    return at < hosts->count && hm_bytes_equal(hm_name_bytes(&hosts->names[at]), name);
}

void hm_changed_hosts_add(struct hm_changed_hosts *hosts, struct hm_bytes name)
{
    struct hm_name host;
    if (hosts->is_incomplete || hm_changed_hosts_have(hosts, name)) {
        return;
    }
    if (name.size == 0 || hosts->count == HM_CHANGED_HOSTS_MAX ||
        !hm_name_set(&host, (const char *)name.data, name.size)) {
        hosts->is_incomplete = true;
        return;
    }
    const size_t at = find_position(hosts, name);
    HM_INSERT(hosts->names, hosts->count, at) = host;
}

void hm_changed_hosts_fini(struct hm_changed_hosts *hosts)
{
    hm_free(hosts->names);
    *hosts = (struct hm_changed_hosts){};
}
