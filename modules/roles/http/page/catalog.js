/* The services, from GET /ui/services. The page has every instance that is not well, but only examples of the others. It loads all
 * instances only of the expanded services and of the open machine. */

const makeCheckKey = (service, host, port) => `${service.toLowerCase()} ${host} ${port}`;
const findCheckResult = (service, host, port) => sources.checks.value.get(makeCheckKey(service, host, port)) ?? "";

const isHostStopping = host => Boolean(findOwn(sources.summary.value?.stopping?.hosts, host.toLowerCase()));

/* A service can have thousands of instances, so they share the objects for their place and their status. */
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
    get isStopping() { return this.status.state === "ok" && isHostStopping(this.host); }
    get state() { return this.isStopping ? "rest" : this.status.state; }
    get checkResult() { return this.status.failsCheck ? findCheckResult(this.service, this.host, this.port) : ""; }
    get reason() { return [this.status.reason, this.isStopping ? "the host is stopping" : this.checkResult].filter(Boolean).join(": "); }
    toJSON() { return [this.service, this.host, this.addr, this.weight, this.state, this.reason]; }
}

/* `services` maps lower-case names to the results of readService, and `hosts` maps host names to their instances that are not well. */
const catalog = {version: 0, instanceCount: 0, services: new Map(), hosts: new Map()};
const unwellOn = host => catalog.hosts.get(host) || [];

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
    const omitted = values.at(-2);
    const service = {name: values[0], key: sortKey(values[0]), catalogState: stateOf(values.at(-1)), listed: [], unwell: [], omitted, working: omitted};
    for (let i = 1; i < values.length - 2; i += 3) {
        const instance = new Instance(service.name, resolve(values[i], parsePlace), values[i + 1], resolve(values[i + 2], parseStatus));
        service.listed.push(instance);
        service.working += instance.status.works;
        if (instance.status.state !== "ok") service.unwell.push(instance);
    }
    service.count = service.listed.length + omitted;
    return service;
}

function readServices(services) {
    const known = [];
    return services.map(values => readService(values, known));
}

function removeServices(keys) {
    const removed = keys.map(key => catalog.services.get(key)).filter(Boolean);
    const names = new Set(removed.map(service => service.name));
    for (const host of new Set(removed.flatMap(service => service.unwell.map(one => one.host)))) {
        const remaining = unwellOn(host).filter(one => !names.has(one.service));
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
    for (const service of readServices(services)) {
        catalog.services.set(service.name.toLowerCase(), service);
        for (const instance of service.unwell) addTo(catalog.hosts, instance.host, instance);
    }
    catalog.version = version;
    if (changed?.length === 0) return sources.services.value;
    catalog.instanceCount = catalog.services.values().reduce((sum, service) => sum + service.count, 0);
    return sources.services.value + 1;
}

const getInstances = async (parameter, text) =>
    readServices((await get(`ui/services?${parameter}=${encodeURIComponent(text)}`)).services).flatMap(service => service.listed);

/* Loads the omitted instances of the expanded services. Returns a map from lower-case names to {service, instances}, where
 * `service` is the catalog's entry at the time of the request. */
async function readExpandedServices() {
    const loaded = sources.instances.value;
    const wanted = [...new Set(view.service.map(text => text.toLowerCase()))].map(key => [key, catalog.services.get(key)]).filter(([, service]) => service?.omitted);
    const isCurrent = ([key, service]) => loaded.get(key)?.service === service;
    if (wanted.length === loaded.size && wanted.every(isCurrent)) return loaded;
    return new Map(await Promise.all(wanted.map(async ([key, service]) =>
        [key, isCurrent([key, service]) ? loaded.get(key) : {service, instances: await getInstances("service", service.name)}])));
}

/* Returns all instances of an expanded service, or undefined while they are loading. */
const findAllInstances = service => service.omitted ? sources.instances.value.get(service.name.toLowerCase())?.instances : service.listed;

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
