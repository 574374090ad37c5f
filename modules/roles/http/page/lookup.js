/* Shows what a DNS server answers for the name in the search field, and why (GET /dns/why). */

/* Returns the search in lower case. A URL stands for its host, and needs no scheme if the host has a top-level domain. */
function parseSearch() {
    const text = view.find.trim().toLowerCase();
    const isUrl = /^https?:\/\/\S+$/.test(text) || /^([\w-]+\.)+[a-z][\w-]*(:\d+|(:\d+)?\/\S*)$/.test(text);
    return isUrl && URL.parse(text.replace(/^(?!https?:)/, "http://"))?.hostname || text;
}

/* Returns the DNS name in the search field, or "". "why web" stands for that label in the first zone. */
function parseDomain() {
    const [, why, text] = parseSearch().match(/^(why\s+)?(.*?)[.?\s]*$/s);
    const [zone] = sources.zones.value;
    const domain = why && zone && /^[\w-]+$/.test(text) ? `${text}.${zone.zone}` : text;
    return /^[\w-]+(\.[\w-]+)+$/.test(domain) && !/^[\d.]+$/.test(domain) ? domain : "";
}

const chooseTypes = domain => /\.(in-addr|ip6)\.arpa$/.test(domain) ? ["PTR"] : /^[^.]+\._(tcp|udp)\./.test(domain) ? ["SRV"] : ["A", "AAAA"];

/* Returns {domain, answer} or {domain, error}, or null without a DNS name. The answer joins the answers for all types. */
async function readLookup() {
    const domain = parseDomain();
    if (!domain || !sources.members.updatedAt) return null;
    if (!hasRole("dns")) return {domain, error: "no DNS server is running"};
    try {
        const answers = await Promise.all(chooseTypes(domain).map(type => get(`dns/why/${domain}?type=${type}`)));
        const returned = new Map(answers.flatMap(one => one.instances).filter(one => one.returned).map(one => [`${one.host} ${one.addr}`, one]));
        return {domain, answer: {...answers[0], records: [...new Set(answers.flatMap(one => one.records ?? []))],
            instances: answers[0].instances.map(one => returned.get(`${one.host} ${one.addr}`) ?? one)}};
    } catch (error) {
        return {domain, error: error.message};
    }
}

const currentLookup = () => sources.lookup.value?.domain === parseDomain() ? sources.lookup.value : {};
/* A record has the form "NAME TTL CLASS TYPE DATA". */
const listRecordData = answer => answer.records.map(record => record.split(" ").slice(4).join(" "));
/* A host's name is the first label of its DNS name, which a reverse name points to. */
const findHostLabel = answer => (chooseTypes(answer.name)[0] === "PTR" && listRecordData(answer)[0] || answer.name).split(".")[0];

function findRelatedName() {
    const {answer} = currentLookup();
    if (!answer?.zone) return "";
    return answer.service || answer.vhost_of || (answer.holder === "host" ? findHostLabel(answer) : findService(answer.name.split(".")[0])?.name) || "";
}

/* The sentence for each `holder` of a name. */
const HOLDERS = new Map(Object.entries({
    host: answer => ["The name belongs to host ", link("member", findHostLabel(answer))],
    nameserver: () => ["The name is a name server of the zone"],
    service: answer => ["The name belongs to service ", link("service", answer.service)],
    vhost: answer => answer.vhost_of ? ["The name is a virtual host of service ", link("service", answer.vhost_of)] : ["The name is a site that only redirects"],
    zone: () => ["The name is the zone apex"],
    delegation: () => ["The name is delegated to other DNS servers"],
    records: answer => [...answer.records_of ? ["The name matches the static records of ", name(answer.records_of)] : ["The name has static records"],
        ". To list them, run ", make("code", {}, `hivemind dns list ${answer.zone}`)],
    none: answer => ["No host, service or virtual host has this name", ...answer.shown_tags ? [" and one of the zone's published tags: ", name(answer.shown_tags.join(", "))] : []],
    secondary: () => ["This is a secondary zone, transferred from its primary DNS server"],
    role: () => ["A plugin publishes the addresses of this name. For details, run ", make("code", {}, "hivemind dns list")],
    federation: () => ["The name resolves to the nearest data center of the federation. For details, run ", make("code", {}, "hivemind dc gip list")],
}));

const makeStep = (state, ...parts) => make("li", {}, mark(state), make("span", {}, ...parts));

function makeInstanceSteps({instances}) {
    const steps = instances.slice(0, INSTANCES).map(({host, addr, returned, reason}) => {
        const isPresumedWell = sources.services.isCurrent && !isHostStopping(host);
        const state = unwellOn(host).find(one => one.addr === addr)?.state ?? (isPresumedWell ? "ok" : "rest");
        return makeStep(returned ? state : worstOf(state, "rest"), link("member", host), ` ${addr} is ${returned ? "returned" : "not returned"}`, reason && ": ", prose(reason));
    });
    const gone = findService(related)?.gone.slice(0, INSTANCES) ?? [];
    return [...steps, ...instances.length > INSTANCES ? [makeStep("rest", "and more")] : [],
        ...gone.map(node => makeStep(describeAbsence(node).state, link("member", node.name), ` hosted an instance but ${node.stopped ? "was shut down" : "failed"} at ${formatTime(node.time_ms)}`))];
}

function makeAnswerSteps(answer) {
    if (!answer.zone) {
        return [makeStep("rest", `The name is not in any cluster zone, so the DNS servers answer ${answer.code}. Zones: `, name(sources.zones.value.map(one => one.zone).join(", ") || "none"))];
    }
    const describeHolder = HOLDERS.get(answer.holder) ?? (() => ["The name is resolved by a rule that this version of the web UI does not recognize: ", name(answer.holder)]);
    const state = answer.code !== "NOERROR" ? "bad" : answer.records.length ? "ok" : "rest";
    return [makeStep(state, "Zone ", name(answer.zone), ` answers ${answer.code}`), makeStep(state, ...describeHolder(answer)), ...makeInstanceSteps(answer)];
}

function showLookup() {
    const domain = parseDomain();
    $("why").hidden = !domain;
    if (!domain) return;
    const {answer, error} = currentLookup();
    const data = answer ? listRecordData(answer) : [];
    const outcome = data.length ? ` → ${data.slice(0, 8).join(", ")}` : !answer ? "" : answer.zone ? " has no address" : " is outside the cluster's zones";
    showFreshness("why", sources.lookup);
    setParts($("why-title"), name(domain + outcome));
    $("why-steps").replaceChildren(...answer ? makeAnswerSteps(answer) : [error ? makeStep("doubt", "Cannot look up this name: ", prose(error)) : makeStep("rest", "Looking up the name")]);
    fill($("why-command"), [`dig +short ${chooseTypes(domain)[0]} ${domain}`], text => text, text => command(text), () => {});
}
