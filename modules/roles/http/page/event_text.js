/* Describes an event in a sentence. */

/* The mark of an instance's new state. An event gets the first mark that one of its changes has. */
const CHANGE_MARKS = [["failing", "bad"], ["closed", "bad"], ["healthy", "ok"]];

/* Describes the records that an operator has requested, by scope. The other records are the cluster's bookkeeping. */
const RECORDS = new Map([
    ["vhosts", ({key, deleted, service}) => `virtual host ${key} ${deleted ? "removed" : `assigned to service ${service}`}`],
    ["control.sites", ({key, deleted, description, difference}) => {
        if (deleted) return `the declaration of ${key} was deleted`;
        return difference ? `${key} changed: ${difference.join("; ")}` : `${key} ${description || "changed"}`;
    }],
    ["control.splits", ({key, deleted, description}) => deleted ? `the split of ${key} has ended` : description && `${key} ${description}`],
    ["control.pauses", ({key, deleted, description}) => deleted ? `${key} was resumed` : description && `${key} ${description}`],
    ["dns.zone_records", ({key, deleted, description}) => {
        const [, zone, owner] = key.match(/^(\S+) (\S+)(?: file)?$/) || [];
        if (!zone) return null;
        return deleted ? `the static records of ${owner} in zone ${zone} were removed` : `${owner} in zone ${zone} ${description || "changed"}`;
    }],
    ["vip.addresses", ({key, deleted, description}) => `virtual IP ${key} ${deleted ? "deleted" : description || "changed"}`],
    ["vip.dns", ({key, description}) => description && `virtual IP ${key} ${description}`],
    ["tokens", ({key, revoked}) => revoked && `token ${key} revoked`],
]);

/* What an event says to a person, as [state, sentence]; null: it is bookkeeping. `known` is what earlier events said of
 * the host, and learns from this one. */
function describeEvent({kind, host, summary = "", details = {}}, known) {
    if (details.services) {
        const changes = details.changes || [];
        const [, state = "rest"] = CHANGE_MARKS.find(([to]) => changes.some(change => change.to === to)) || [];
        known.ports = new Map(Object.entries(details.services));
        return changes.length ? [state, changes.map(change => change.text).join("; ")] : null;
    }
    if (details.roles) {
        const same = known.addr === details.addr && known.roles.join("+") === details.roles.join("+");
        known.addr = details.addr;
        known.roles = details.roles;
        if (kind === "member_changed" && same) return null;
    }
    const lost = known.ports.size ? `; it served ${[...known.ports.keys()].join(", ")}` : "";
    if (/^(member_failed|member_stopped|member_left|lite_gone)$/.test(kind)) known.ports = new Map();
    if (details.records) {
        const told = details.records.map(record => RECORDS.get(record.scope)?.(record)).filter(Boolean);
        const omitted = details.omitted_records ? `; ${formatCount(details.omitted_records)} more ${details.omitted_records === 1 ? "record" : "records"} not shown` : "";
        return told.length ? ["rest", told.join("; ") + omitted] : null;
    }
    const place = ` (${known.addr ? `address ${ipOf(known.addr)}; ` : ""}roles: ${known.roles.join(", ")})`;
    return {
        member_joined: ["ok", `${host} joined${place}`], member_changed: ["rest", `${host} was updated${place}`], member_started: ["rest", `${host} restarted`],
        member_left: ["rest", `${host} left${lost}`], member_stopped: ["rest", `${host} was shut down${lost}`], member_failed: ["bad", `${host} failed${lost}`],
        lite_gone: [details.expired ? "bad" : "rest", `${summary}${lost}`],
        epoch_raised: details.epoch === 1 ? ["ok", "The cluster was bootstrapped"] : ["doubt", `The cluster was recovered: ${summary}`],
    }[kind] || (kind === "host_removed" ? null : ["rest", summary]);
}
