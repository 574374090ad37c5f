/* Describes events, and derives the failed hosts from them. */

/* What a host says of the port of a service, with its colour, and what the host does then. */
const SERVING = {failing: ["bad", "failed the health check for"], "not listening": ["bad", "is not listening for"], withdrawn: ["rest", "deregistered"], draining: ["rest", "is draining"],
    waiting: ["rest", "is waiting for the first health check of"], serves: ["ok", "serves"]};
const servingOf = flags => Object.keys(SERVING).find(word => flags.includes(word)) || (flags.includes("unknown") ? "waiting" : "serves");

/* Records that somebody has asked for; the others are the cluster's bookkeeping. */
const RECORDS = [
    [/^vhosts (\S+) belongs to service (.*)$/, "virtual host $1 assigned to service $2"],
    [/^vhosts (\S+) deleted$/, "virtual host $1 removed"],
    [/^control\.splits (\S+) is split (.*)$/, "$1 is split $2"],
    [/^control\.splits (\S+) deleted$/, "the split of $1 has ended"],
    [/^dns\.zone_records (\S+) (\S+)(?: file)? has (.*)$/, "$2 in zone $1 has $3"],
    [/^dns\.zone_records (\S+) (\S+)(?: file)? deleted$/, "the static records of $2 in zone $1 were removed"],
    [/^vip\.addresses (.*)$/, "virtual IP $1"],
    [/^vip\.dns (\S+ is the address .*)$/, "virtual IP $1"],
    [/^tokens \S+ gives the cluster key to (.*)$/, "join token used by $1"],
    [/^tokens (\S+) is revoked$/, "token $1 revoked"],
];

/* What an event says to a person, as [state, sentence]; null: it is bookkeeping. `known` is what earlier events said of
 * the host, and learns from this one. */
function tell({kind, host, summary = ""}, known, sites) {
    const at = summary.match(/^(\S+) at (\S+?),? /);
    const serves = summary.match(/ serves (.*)$/);
    if (/^(host_changed|lite_kept)$/.test(kind) && serves) {
        const before = known.ports;
        known.ports = new Map((serves[1] === "nothing" ? [] : serves[1].split(", ")).map(one => [one.replace(/ \(.*$/, ""), servingOf(one.replace(/^[^(]*/, ""))]));
        known.serves = [...known.ports.keys()].map(port => port.replace(/:\d+$/, ""));
        const changed = [...[...known.ports].filter(([port, state]) => before.get(port) !== state), ...[...before.keys()].filter(port => !known.ports.has(port)).map(port => [port, "withdrawn"])];
        const words = Object.keys(SERVING).filter(word => changed.some(one => one[1] === word));
        return words.length ? [SERVING[words[0]][0], `${host} ${words.map(word => `${SERVING[word][1]} ${changed.filter(one => one[1] === word).map(one => one[0]).join(", ")}`).join("; ")}`] : null;
    }
    if (/^member_/.test(kind) && at) {
        const same = known.addr === at[2] && known.roles.join("+") === summary.slice(at[0].length);
        known.addr = at[2];
        known.roles = summary.slice(at[0].length).split("+");
        if (kind === "member_changed" && same) return null;
    }
    const lost = known.ports.size ? `; it served ${[...known.ports.keys()].join(", ")}` : "";
    if (/^(member_failed|member_stopped|member_left|lite_gone)$/.test(kind)) known.ports = new Map();
    if (/^records?_changed$/.test(kind)) {
        const told = summary.split("; ").flatMap(part => {
            const [, site, service] = part.match(/^vhosts (\S+)(?: belongs to service (.*)| deleted)$/) || [];
            if (site) sites[service ? "set" : "delete"](site, service);
            return RECORDS.filter(([shape]) => shape.test(part)).map(([shape, text]) => part.replace(shape, text));
        });
        return told.length ? ["rest", told.join("; ")] : null;
    }
    const place = ` (${known.addr ? `address ${ipOf(known.addr)}; ` : ""}roles: ${known.roles.join(", ")})`;
    return {
        member_joined: ["ok", `${host} joined${place}`], member_changed: ["rest", `${host} was updated${place}`], member_started: ["rest", `${host} restarted`],
        member_left: ["rest", `${host} left${lost}`], member_stopped: ["rest", `${host} was shut down${lost}`], member_failed: ["bad", `${host} failed${lost}`],
        lite_gone: [summary.endsWith("withdrew") ? "rest" : "bad", `${summary}${lost}`],
        epoch_raised: summary === "epoch 1" ? ["ok", "The cluster was bootstrapped"] : ["doubt", `The cluster was recovered: ${summary}`],
    }[kind] || (kind === "host_removed" ? null : ["rest", summary]);
}

/* What events say of hosts: who is gone, and what it was. The control plane forgets a host that failed, and this page is
 * to tell that it is missed. */
const past = {last: 0, hosts: new Map(), sites: new Map()};

function readHistory() {
    if (!past.last) Object.assign(past, {hosts: new Map(), sites: new Map()});
    for (const event of events.values()) {
        if (event.index <= past.last) continue;
        const {kind, host, summary = "", time, index} = event;
        const known = past.hosts.get(host) || {name: host, first: index, addr: "", roles: [], serves: [], ports: new Map()};
        past.last = index;
        event.said = tell(event, known, past.sites);
        known.gone = /^(member_failed|member_stopped|lite_gone)$/.test(kind) && !summary.endsWith("withdrew") ? {time: Date.parse(time), index, wasStopped: kind === "member_stopped"}
            : /^(member_joined|member_left|member_started|lite_kept|lite_gone)$/.test(kind) ? null : known.gone;
        if (host) past.hosts.set(host, known);
        if (kind === "user_event" && event.name === "hivemind.forget") for (const name of [event.data, `${event.data}-nginx`]) Object.assign(past.hosts.get(name) || {}, {gone: null});
        event.text = joinWords([index, host, ...event.said || [], summary, kind]);
    }
}

/* The state and the wording for a host that is no longer a member. A graceful stop, as for a reboot, is not a failure. */
const outageOf = host => host.gone.wasStopped ? {state: "rest", word: "stopped", verb: "was shut down"} : {state: "bad", word: "failed", verb: "failed"};

/* Hosts that failed and are missed: neither are they back, nor does a machine that came later do the same. */
function findMissed() {
    const gone = [...past.hosts.values()].filter(host => host.gone && !catalog.hosts.has(host.name) && Date.now() - host.gone.time < MISSED_MS);
    if (!gone.length) return [];
    const present = new Map(data.members.map(member => [member.name, member]));
    const later = [...past.hosts.values()].filter(host => present.has(host.name));
    return gone.filter(host => !present.has(host.name)).filter(host => {
        const other = later.findIndex(one => one.first > host.gone.index && host.roles.every(role => present.get(one.name).roles.includes(role)) && host.serves.every(service => one.serves.includes(service)));
        return other < 0 || !later.splice(other, 1);
    });
}
