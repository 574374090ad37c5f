/* The search field, and the explanation of a DNS name. */

/* ---- search ---- */

const wanted = () => $("find").value.trim();
let why = null;   // the answer, when a DNS name is asked for
let asked = [];   // words that all must be in what is shown; of a DNS name: what it is about

function readSearch() {
    why = loaded ? explain(wanted()) : null;
    asked = (why ? why.about : wanted()).toLowerCase().split(/\s+/).filter(Boolean);
}

const matches = text => asked.every(word => text.includes(word));
const matching = (list, textOf = one => one.text) => asked.length ? list.filter(one => matches(textOf(one))) : list;

/* What is searched of each thing, in lower case. The texts are made when the first search needs them. */
const joinWords = words => words.join(" ").toLowerCase();

function serviceText(service) {
    service.text ??= joinWords([service.name, ...service.instances.map(one => `${one.host} ${one.addr} ${one.status.reason}`)]);
    return service.gone.length ? `${service.text} ${joinWords(service.gone.map(host => host.name))}` : service.text;
}

function memberText(member) {
    const instances = instancesOn(member.name);
    if (member.textVersion !== catalog.version) {
        member.textVersion = catalog.version;
        member.text = joinWords([...member.nodes.map(node => node.name), member.addr, ...member.roles, ...member.words, ...instances.map(one => one.service)]);
    }
    return member.text;
}

/* ---- why this answer? ---- */

/* What is answered for a DNS name, and each step that leads there; null: no DNS name is asked for. */
function explain(text) {
    const words = text.toLowerCase().match(/^(why\s+)?(.*?)[.?\s]*$/);
    const domain = words[1] && /^[\w-]+$/.test(words[2]) && data.zones.length ? `${words[2]}.${data.zones[0].zone}` : words[2];
    if (!/^[\w-]+(\.[\w-]+)+$/.test(domain) || /^[\d.]+$/.test(domain)) return null;
    const zone = data.zones.filter(one => domain === one.zone || domain.endsWith(`.${one.zone}`)).sort((a, b) => b.zone.length - a.zone.length)[0];
    const steps = [];
    const say = (state, ...parts) => steps.push([state, parts]);
    if (!zone) {
        say("bad", "The name is not in any cluster zone, so the DNS servers refuse the query. Zones: ", data.zones.map(one => one.zone).join(", ") || "none");
        return {domain, steps, addresses: [], about: domain, title: " is outside the cluster's zones"};
    }
    const servers = zone.configured_by.filter(node => !node.failed).map(node => node.node);
    say(servers.length ? "ok" : "bad", "Zone ", name(zone.zone), servers.length ? " is served by " : " has no running DNS server", ...some("member", servers));
    const labels = domain.slice(0, -zone.zone.length).split(".").filter(Boolean);
    const srv = ["_tcp", "_udp"].includes(labels[1]);
    const told = holders.get(domain);
    const label = told?.service || labels[0] || domain;
    if (!told) {
        holders.set(domain, null);
        readHolder(domain).then(show);
    }
    const addresses = [];
    const shown = told?.shown_tags;
    const instances = service => {
        if (shown) return say("rest", "The response contains only instances with one of the zone's published tags: ", name(shown.join(", ")));
        const one = view.services.find(other => other.name.toLowerCase() === service.toLowerCase());
        if (!one) return;
        /* Unlike nginx, DNS does not return the last resort of one site while the service has a passing instance. */
        const hasPassing = one.instances.some(instance => instance.served && instance.status.condition !== "failing");
        const isReturned = instance => instance.served && !(hasPassing && instance.status.condition === "failing");
        for (const instance of sortedInstances(one).slice(0, INSTANCES)) {
            say(instance.state, link("member", instance.host), ` ${instance.addr}`, isReturned(instance) ? " is returned" : " is excluded", instance.reason ? ": " : "", prose(instance.reason));
            if (isReturned(instance)) addresses.push(srv ? instance.addr : ipOf(instance.addr));
        }
        for (const gone of one.gone.slice(0, INSTANCES)) say(outageOf(gone).state, link("member", gone.name), ` hosted an instance but ${outageOf(gone).verb} at ${clock(gone.gone.time)}`);
        if (countOmitted(one)) say("rest", `and ${countOmitted(one).toLocaleString("en")} more; ${one.served.toLocaleString("en")} instances are served in total`);
        if (!addresses.length) addresses.push(...one.instances.filter(isReturned).slice(0, INSTANCES).map(instance => srv ? instance.addr : ipOf(instance.addr)));
    };
    const rules = {
        host() {
            const host = view.members.find(one => one.name.toLowerCase() === label);
            say(host?.mark || "ok", link("member", host?.name || label), " is a host");
            if (host) addresses.push(...(catalog.hosts.has(host.name) ? instancesOn(host.name).map(one => ipOf(one.addr)) : [ipOf(host.addr)]));
        },
        nameserver() { say("ok", "The name is a name server of the zone"); },
        service() {
            say("ok", "The name belongs to service ", link("service", label));
            if (labels.length === 3 && !srv) say("rest", "The response contains only instances with the tag ", name(labels[0]));
            else instances(label);
        },
        vhost() {
            const proxies = view.members.filter(one => one.roles.includes("nginx") && !one.gone);
            say("ok", "The name is a virtual host of service ", link("service", told.vhost_of), proxies.length ? ", so it resolves to the nginx machines:" : ". The cluster has no nginx, so the name resolves to the service's instances:");
            proxies.forEach(one => { say(one.mark, link("member", one.name), ` ${ipOf(one.addr)}`); addresses.push(ipOf(one.addr)); });
            const outage = view.problems.find(one => one.kind === "site_unavailable" ? one.subject === domain : one.kind === "service_down" && one.subject === told.vhost_of);
            if (outage) say(outage.state, `${plain(outage.title)}: ${plain(outage.detail)}`);
            if (!proxies.length) instances(told.vhost_of);
        },
        zone() { say("ok", "The name is the zone apex, which has name servers but no address"); },
        delegation() { say("ok", "The name is delegated to other DNS servers"); },
        records() { say("ok", ...told.records_of ? ["The name matches the static records of ", name(told.records_of)] : ["The name has static records"], ". To list them, run ", name(`hivemind dns list ${zone.zone}`)); },
        none() {
            say("bad", "No host, service or virtual host has this name", ...shown ? [" and one of the zone's published tags: ", name(shown.join(", "))] : []);
            if (labels.length !== 1 || shown) return;
            instances(label);
            say("rest", "Host names have the form ", name(`${label}.host.${zone.zone}`), ". A service name resolves only after an instance is registered");
        },
        secondary() { say("ok", "This is a secondary zone, transferred from its primary DNS server"); },
        role() { say("ok", "A plugin publishes the addresses of this name. For details, run ", name("hivemind dns list")); },
        federation() { say("ok", "The name resolves to the nearest data center of the federation. For details, run ", name("hivemind dc gip list")); },
        unknown() { say("doubt", "Cannot query a DNS server about this name: ", prose(told.error)); },
    };
    if (told) (rules[told.holder] || (() => say("ok", "The name is resolved by a rule that this version of the web UI does not recognize: ", name(told.holder))))();
    return {domain, steps, addresses: [...new Set(addresses)], type: srv ? "SRV " : "", about: told?.vhost_of || label,
        title: addresses.length || !/^(host|service|vhost|zone|none)$/.test(told?.holder) ? "" : " has no address"};
}

function showWhy() {
    $("why").hidden = !why;
    if (!why) return;
    fill($("why-title"), [why.domain + (why.addresses.length ? " → " + why.addresses.slice(0, 8).join(", ") : why.title)], () => 0, () => make("bdi"), (row, text) => { row.textContent = text; });
    $("why-steps").replaceChildren(...why.steps.map(([state, parts]) => make("li", {}, mark(state), make("span", {}, ...parts))));
    fill($("why-command"), [`dig +short ${why.type || ""}${why.domain}`], text => text, text => command(text), () => {});
}
