/* The services and their instances, from GET /ui/services. */

const makeCheckKey = (service, host, port) => `${service.toLowerCase()} ${host} ${port}`;
const findCheckResult = (service, host, port) => sources.checks.value.get(makeCheckKey(service, host, port)) ?? "";

/* A cluster can have 170,000 instances, so they share the objects for their place and their status. */
class Instance {
    constructor(service, place, port, status) {
        this.service = service;
        this.place = place;
        this.port = port;
        this.status = status;
    }
    get host() { return this.place.host; }
    get addr() { return `${this.place.ip}:${this.port}`; }
    get weight() { return this.status.weight; }
    get isStopping() { return this.status.state === "ok" && Boolean(findOwn(sources.summary.value?.stopping?.hosts, this.host.toLowerCase())); }
    get state() { return this.isStopping ? "rest" : this.status.state; }
    get checkResult() { return this.status.failsCheck ? findCheckResult(this.service, this.host, this.port) : ""; }
    get reason() { return [this.status.reason, this.isStopping ? "the host is stopping" : this.checkResult].filter(Boolean).join(": "); }
    toJSON() { return [this.service, this.host, this.addr, this.weight, this.state, this.reason]; }
}

/* `services` maps lower-case names to the results of readService, and `hosts` maps host names to their instances. */
const catalog = {version: 0, instanceCount: 0, services: new Map(), hosts: new Map()};
const instancesOn = host => catalog.hosts.get(host) || [];

function parsePlace(text) {
    const [, ip, host] = text.match(/^(\S*) (.*)$/s);
    return {ip: ip.includes(":") ? `[${ip}]` : ip, host};
}

function parseStatus(text) {
    const [, weight, severity, works, failsCheck, split, reason] = text.match(/^(\S+) (\S+) (\S+) (\S+) ([^\n]*)\n(.*)$/s);
    return {weight: Number(weight), state: stateOf(severity), works: works === "1", failsCheck: failsCheck === "1", split, reason};
}

/* Decodes one service (page_services.c). `known` has the texts that the response has defined so far. */
function readService(values, known) {
    const resolve = (value, parse) => typeof value === "number" ? known[value] : known[known.push(parse(value)) - 1];
    const service = {name: values[0], key: sortKey(values[0]), catalogState: stateOf(values.at(-1)), instances: [], unwell: [], working: 0};
    for (let i = 1; i < values.length - 1; i += 3) {
        const instance = new Instance(service.name, resolve(values[i], parsePlace), values[i + 1], resolve(values[i + 2], parseStatus));
        service.instances.push(instance);
        service.working += instance.status.works;
        if (instance.status.state !== "ok") service.unwell.push(instance);
    }
    return service;
}

function removeServices(keys) {
    const removed = keys.map(key => catalog.services.get(key)).filter(Boolean);
    const names = new Set(removed.map(service => service.name));
    for (const host of new Set(removed.flatMap(service => service.instances.map(one => one.host)))) {
        const remaining = instancesOn(host).filter(one => !names.has(one.service));
        if (remaining.length) catalog.hosts.set(host, remaining);
        else catalog.hosts.delete(host);
    }
    keys.forEach(key => catalog.services.delete(key));
}

/* Loads all services at first, and later only those that changed. Returns a number that grows with each change. */
async function readCatalog() {
    const {version, changed, services} = await get(catalog.version ? `ui/services?since=${catalog.version}` : "ui/services");
    if (changed) {
        removeServices([...changed, ...services.map(values => values[0])].map(service => service.toLowerCase()));
    } else {
        catalog.services.clear();
        catalog.hosts.clear();
    }
    const known = [];
    for (const values of services) {
        const service = readService(values, known);
        catalog.services.set(service.name.toLowerCase(), service);
        for (const instance of service.instances) addTo(catalog.hosts, instance.host, instance);
    }
    catalog.version = version;
    if (changed?.length === 0) return sources.services.value;
    catalog.instanceCount = catalog.services.values().reduce((sum, service) => sum + service.instances.length, 0);
    return sources.services.value + 1;
}

/* Loads the results of failing checks. The hosts themselves are asked, so this covers only the first services, the expanded
 * services, and the services of the open site. */
async function readChecks() {
    const failing = cluster.services.filter(service => service.unwell.some(one => one.status.failsCheck))
        .filter((service, i) => i < FIRST_ROWS.problems || isExpanded(service.name) || service.sites.includes(view.site.toLowerCase()));
    if (!failing.length && !sources.checks.value.size) return sources.checks.value;
    const results = await Promise.allSettled(failing.map(async service =>
        (await get(`services/${encodeURIComponent(service.name)}/checks`)).map(({host, port, why}) => [makeCheckKey(service.name, host, port), why])));
    return new Map(results.flatMap(result => result.value ?? []));
}
