/* Finds out whether this machine's firewall drops packets to a port, and how to open the port: in
 * ufw, firewalld, iptables or nftables. */
#include "modules/lib/diagnosis/doctor.h"

#include "core/io/machine/program.h"

#include <hivemind/json.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TOOL_MS 5000u

/* Appends the output of a tool; nothing if the tool is missing or fails. */
static void read_output(const char *const argv[], struct hm_buf *out)
{
    HM_LOCAL(hm_program_result, result);
    if (hm_program_run(argv, TOOL_MS, &result) == HM_OK && result.exit_code == 0) {
        hm_buf_append(out, result.output.data, result.output.size);
    }
}

static bool read_rule_verdict(const char *const argv[], const char *what, const char *otherwise)
{
    HM_LOCAL(hm_buf, text);
    read_output(argv, &text);
    return strstr(hm_buf_text(&text), what) || (otherwise && strstr(hm_buf_text(&text), otherwise));
}

/* ---- nftables ---- */

static bool is_of_table(const json_t *one, const json_t *other)
{
    return strcmp(hm_json_text_at(one, "table"), hm_json_text_at(other, "table")) == 0 &&
           strcmp(hm_json_text_at(one, "family"), hm_json_text_at(other, "family")) == 0;
}

/* True if the rule is in a base chain, which packets enter directly from a hook. */
static bool is_base(const json_t *rules, const json_t *rule)
{
    size_t i;
    const json_t *item;
    json_array_foreach(rules, i, item) {
        const json_t *chain = json_object_get(item, "chain");
        if (chain && is_of_table(chain, rule) &&
            strcmp(hm_json_text_at(chain, "name"), hm_json_text_at(rule, "chain")) == 0) {
            return json_object_get(chain, "hook") != NULL;
        }
    }
    return false;
}

/* Returns true if the right side of a match contains the protocol or the port, directly, in a
 * range or in a set. */
static bool has_value(const json_t *right, const char *protocol, uint16_t port)
{
    const json_t *range = json_object_get(right, "range");
    const json_t *set = json_object_get(right, "set");
    size_t i;
    const json_t *item;
    if (json_array_size(range) == 2) {
        return json_integer_value(json_array_get(range, 0)) <= port &&
               port <= json_integer_value(json_array_get(range, 1));
    }
    json_array_foreach(set, i, item) {
        if (has_value(item, protocol, port)) {
            return true;
        }
    }
    return json_is_string(right) ? strcmp(json_string_value(right), protocol) == 0
                                 : json_is_integer(right) && json_integer_value(right) == port;
}

enum verdict { NO_VERDICT, ACCEPTS, DROPS };

/* Returns a rule's verdict for packets to this port. A rule with further conditions, such as a
 * source address, matches only some packets: its drop is reported, but its accept is ignored. */
static enum verdict evaluate_rule(const json_t *rule, const char *protocol, uint16_t port)
{
    size_t i;
    const json_t *part;
    bool about_port = false;
    bool about_others = false;
    enum verdict verdict = NO_VERDICT;
    json_array_foreach(json_object_get(rule, "expr"), i, part) {
        const json_t *match = json_object_get(part, "match");
        const json_t *left = json_object_get(match, "left");
        const json_t *right = json_object_get(match, "right");
        const json_t *payload = json_object_get(left, "payload");
        const char *header = hm_json_text_at(payload, "protocol"); /* "th": of any protocol */
        const char *field = payload ? hm_json_text_at(payload, "field")
                                    : hm_json_text_at(json_object_get(left, "meta"), "key");
        bool is_port = strcmp(field, "dport") == 0;
        bool is_protocol = strcmp(field, "l4proto") == 0 || strcmp(field, "protocol") == 0;
        bool has_other_header =
            is_port && strcmp(header, protocol) != 0 && strcmp(header, "th") != 0;
        bool has_other_value = (is_port || is_protocol) && !has_value(right, protocol, port);
        bool needs_invalid_state = strcmp(hm_json_text_at(match, "right"), "invalid") == 0;
        if (has_other_header || has_other_value || needs_invalid_state) {
            return NO_VERDICT;
        }
        about_port = about_port || is_port;
        about_others = about_others || (match && !is_port && !is_protocol);
        if (json_object_get(part, "drop") || json_object_get(part, "reject")) {
            verdict = DROPS;
        } else if (json_object_get(part, "accept")) {
            verdict = ACCEPTS;
        }
    }
    return verdict == ACCEPTS && (about_others || !about_port) ? NO_VERDICT : verdict;
}

/* True if the chain drops packets to the port: by its own rules, by those of chains in its table
 * that it may jump to, or by its policy. */
static bool drops_port(const json_t *rules, const json_t *chain, const char *protocol,
                       uint16_t port)
{
    size_t i;
    const json_t *item;
    bool elsewhere = false;
    json_array_foreach(rules, i, item) {
        const json_t *rule = json_object_get(item, "rule");
        if (!rule || !is_of_table(rule, chain)) {
            continue;
        }
        enum verdict verdict = evaluate_rule(rule, protocol, port);
        bool own = strcmp(hm_json_text_at(rule, "chain"), hm_json_text_at(chain, "name")) == 0;
        if (own && verdict != NO_VERDICT) {
            return verdict == DROPS;
        }
        elsewhere = elsewhere || (!own && verdict == DROPS && !is_base(rules, rule));
    }
    return elsewhere || strcmp(hm_json_text_at(chain, "policy"), "drop") == 0;
}

/* True for the chains that iptables manages, which are fixed with iptables' own commands. */
static bool is_of_iptables(const json_t *chain)
{
    return strcmp(hm_json_text_at(chain, "table"), "filter") == 0 &&
           (strcmp(hm_json_text_at(chain, "name"), "INPUT") == 0 ||
            strcmp(hm_json_text_at(chain, "name"), "OUTPUT") == 0);
}

static bool fix_nftables(struct hm_doctor *doctor, const char *protocol, uint16_t port, bool out,
                         bool iptables)
{
    static const char *const list[] = {"nft", "-j", "list", "ruleset", NULL};
    HM_LOCAL(hm_buf, text);
    read_output(list, &text);
    json_auto_t *ruleset = json_loads(hm_buf_text(&text), 0, NULL);
    const json_t *rules = json_object_get(ruleset, "nftables");
    size_t i;
    const json_t *item;
    bool fixed = false;
    json_array_foreach(rules, i, item) {
        const json_t *chain = json_object_get(item, "chain");
        const char *family = hm_json_text_at(chain, "family");
        if (!chain || strcmp(hm_json_text_at(chain, "hook"), out ? "output" : "input") != 0) {
            continue;
        }
        bool filters_ip =
            strcmp(family, "inet") == 0 || strcmp(family, "ip") == 0 || strcmp(family, "ip6") == 0;
        bool is_fixed_by_iptables = iptables && is_of_iptables(chain);
        if (filters_ip && !is_fixed_by_iptables && drops_port(rules, chain, protocol, port)) {
            hm_doctor_fix(doctor, "nft insert rule %s %s %s %s dport %u accept", family,
                          hm_json_text_at(chain, "table"), hm_json_text_at(chain, "name"), protocol,
                          port);
            fixed = true;
        }
    }
    if (fixed && access("/etc/nftables.conf", F_OK) == 0) {
        hm_doctor_fix(doctor, "# add the same rule to /etc/nftables.conf to make it persistent");
    }
    return fixed;
}

/* ---- all firewalls ---- */

bool hm_doctor_fix_firewall(struct hm_doctor *doctor, const char *protocol, uint16_t port, bool out)
{
    static const char *const ufw[] = {"ufw", "status", NULL};
    static const char *const firewalld[] = {"firewall-cmd", "--state", NULL};
    static const char *const ports[] = {"firewall-cmd", "--list-ports", NULL};
    const char *const iptables[] = {"iptables", "-S", out ? "OUTPUT" : "INPUT", NULL};
    char path[HM_PROGRAM_PATH_BYTES];
    if (geteuid() != 0) {
        hm_doctor_skip(doctor, "only root can read this machine's firewall rules");
        return false;
    }
    char own[16];
    char any[16]; /* ufw's rule for both protocols */
    snprintf(own, sizeof own, "%u/%s", port, protocol);
    snprintf(any, sizeof any, "%u  ", port);
    bool has_ufw = !out && read_rule_verdict(ufw, "Status: active", NULL);
    if (has_ufw || (!out && read_rule_verdict(firewalld, "running", NULL))) {
        bool is_open =
            has_ufw ? read_rule_verdict(ufw, own, any) : read_rule_verdict(ports, own, NULL);
        if (!is_open) {
            hm_doctor_fix(doctor,
                          has_ufw ? "ufw allow %s"
                                  : "for when in '' --permanent; do firewall-cmd $when "
                                    "--add-port=%s; done",
                          own);
        }
        return !is_open;
    }
    char accepts[96];
    snprintf(accepts, sizeof accepts, "-p %s -m %s --dport %u -j ACCEPT", protocol, protocol, port);
    bool has_iptables = hm_program_find("iptables", path);
    bool fixed = has_iptables && read_rule_verdict(iptables, "DROP", "REJECT") &&
                 !read_rule_verdict(iptables, accepts, NULL);
    if (fixed) {
        hm_doctor_fix(doctor, "iptables -I %s -p %s --dport %u -j ACCEPT", out ? "OUTPUT" : "INPUT",
                      protocol, port);
    }
    return fix_nftables(doctor, protocol, port, out, has_iptables) || fixed;
}
