/* Reads the state of the cluster from the HTTP API, and keeps that state current. */

/* ---- what the node says ---- */

const data = {status: null, members: [], zones: [], datasets: [], control: null, problems: [], sites: null, certificates: null, vips: null};
const holders = new Map(); // DNS name -> whose it is, as a DNS server says
const checks = new Map();  // "SERVICE HOST PORT" -> what the failing check found last
const failed = {};        // list -> the error that it was answered with
const events = new Map(); // index -> event
let reached = 0;          // when the node answered last
let unreachable = null;   // why it does not
const needsToken = () => unreachable?.code === 401;
let loaded = false;

class Refused extends Error {
    constructor(code, text) {
        super(text);
        this.code = code;
    }
}

/* The token stays in this tab. A cookie would go to every port of the host. */
const TOKEN = "hivemind";

function headersFor(type) {
    const token = sessionStorage.getItem(TOKEN);
    return {Accept: type, ...(token ? {Authorization: `Bearer ${token}`} : {})};
}

/* Paths are relative: the page may stand under a prefix behind nginx. */
async function get(path) {
    const response = await fetch(path, {headers: headersFor("application/json"), signal: AbortSignal.timeout(15000)});
    const json = await response.json().catch(() => null);
    if (!response.ok && !json?.summary) throw new Refused(response.status, json?.error || `${path}: ${response.status} ${response.statusText}`);
    return json;
}

/* ---- the service catalog ---- */

/* The color of an instance. A failing instance is served only as a last resort. */
function instanceState({served, condition}) {
    return {healthy: "ok", waiting: "rest", draining: "rest"}[condition] || (served ? "doubt" : "bad");
}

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
    get health() { return this.status.health; }
    get served() { return this.status.served; }
    get state() { return this.status.state; }
    get reason() {
        const result = this.health !== "passing" && checks.size && checks.get(`${this.service} ${this.host} ${this.port}`);
        return this.status.reason + (result ? `: ${result}` : "");
    }
    toJSON() { return [this.service, this.host, this.addr, this.weight, this.state, this.reason]; }
}

/* `services` maps lower-case names to the results of readService, and `hosts` maps host names to their instances. */
const catalog = {version: 0, services: new Map(), hosts: new Map()};
const instancesOn = host => catalog.hosts.get(host) || [];

function parsePlace(text) {
    const [, ip, host] = text.match(/^(\S*) (.*)$/s);
    return {ip: ip.includes(":") ? `[${ip}]` : ip, host};
}

function parseStatus(text) {
    const [, codes, split, reason] = text.match(/^((?:\S+ ){8})([^\n]*)\n(.*)$/s);
    const [weight, health, served, condition, rank, availability, cause, unavailableSites] = codes.split(" ");
    const status = {weight: Number(weight), health: ["unknown", "passing", "failing"][health] || "unknown", served: served === "1",
        condition, rank, availability, cause, hasUnavailableSite: unavailableSites !== "0", split, reason};
    return {...status, state: instanceState(status)};
}

/* Decodes one service of GET /ui/services (page_services.c). `known` has the texts that the response has defined so far. */
function readService(values, known) {
    const resolve = (value, parse) => typeof value === "number" ? known[value] : known[known.push(parse(value)) - 1];
    const service = {name: values[0], key: sortKey(values[0]), instances: [], unwell: [], served: 0, hasUnavailableSite: false};
    for (let i = 1; i < values.length; i += 3) {
        const instance = new Instance(service.name, resolve(values[i], parsePlace), values[i + 1], resolve(values[i + 2], parseStatus));
        service.instances.push(instance);
        service.served += instance.served;
        service.hasUnavailableSite ||= instance.status.hasUnavailableSite;
        if (instance.state !== "ok") service.unwell.push(instance);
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

/* Loads all services at first, and later only those that changed. Returns false if none has changed. */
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
    return changed?.length !== 0;
}

/* ---- the other lists ---- */

const LISTS = {
    members: json => json.members,
    zones: json => json,
    datasets: json => json,
    control: json => json,
    problems: json => json,
};
const PATHS = {members: "members?all", datasets: "store"}; // the control plane knows who votes and who is suspect
const TOLD_BY = {zones: "dns", datasets: "store"}; // a cluster without this role has no such list

/* A request that fails, for example without a quorum, is shown as a problem, and the rest of the page still works. `read`
 * may return false if nothing has changed. */
async function attempt(list, read) {
    try {
        if (await read() === false && !failed[list]) return;
        delete failed[list];
    } catch (error) {
        failed[list] = error;
        if (!(error instanceof Refused) || error.code === 401) refresh();
    }
    if (loaded) redraw();
}

const readList = list => attempt(list, async () => {
    data[list] = LISTS[list](await get(PATHS[list] || list));
});

/* The lists that plugins provide. A list is null if no member has the role, or if the plugin is not installed on this node. */
const PLUGIN_LISTS = {
    sites: {role: "nginx", path: "nginx/sites"},
    certificates: {role: "nginx", path: "nginx/certificates"},
    vips: {role: "vip", path: "vip"},
};

async function readPluginLists() {
    await Promise.all(Object.entries(PLUGIN_LISTS).map(([list, {role, path}]) => attempt(list, async () => {
        const hasRole = data.members.some(member => member.roles.includes(role));
        const before = data[list];
        data[list] = hasRole ? await get(path).catch(error => error.code === 404 ? null : Promise.reject(error)) : null;
        return data[list] !== before;
    })));
}

/* Which rule of DNS holds for a name is the DNS servers' to say. */
async function readHolder(domain) {
    holders.set(domain, await get(`dns/why/${domain}`).catch(error => ({holder: "unknown", error: error.message})));
}

/* What failing checks found last. The hosts themselves are asked, so it is for the services that stand on top alone. */
async function readChecks() {
    const ailing = view.services.filter(one => one.unwell.some(instance => !instance.served && instance.health !== "passing")).slice(0, FIRST_ROWS.problems);
    if (!ailing.length && !checks.size) return;
    const results = await Promise.all(ailing.map(async service =>
        (await get(`services/${encodeURIComponent(service.name)}/checks`)).map(({host, port, why}) => [`${service.name} ${host} ${port}`, why])));
    checks.clear();
    results.flat().forEach(([key, result]) => checks.set(key, result));
    redraw();
}

/* ---- when to read what ---- */

/* A page keeps the node busy with one list for at most a twentieth of the time. */
const listPauseMs = durationMs => Math.max(READ_PAUSE_MS, Math.min(3 * CHECK_MS, 20 * durationMs));
/* An update of the catalog grows with the pause before it, so that pause is short. */
const catalogPauseMs = durationMs => Math.max(READ_PAUSE_MS, Math.min(POLL_MS, 10 * durationMs));
const drawPauseMs = durationMs => Math.max(DRAW_PAUSE_MS, Math.min(POLL_MS, 10 * durationMs));

const ANY_EVENT = /./;
const MEMBER_EVENTS = /^(member_|epoch_)/;
const RECORD_EVENTS = /^(member_|epoch_|record)/;

/* Each list is read again after the kinds of events that can change it, and every CHECK_MS. The first picture does not wait
 * for an `optional` list, because other nodes provide it. */
const READERS = {
    services: {kinds: /^(host_|lite_|member_|epoch_|record)/, read: paced(() => attempt("services", readCatalog), catalogPauseMs)},
    members: {kinds: MEMBER_EVENTS, read: paced(() => readList("members").then(() => { if (loaded) READERS.plugins.read(); }), listPauseMs)},
    control: {kinds: MEMBER_EVENTS, read: paced(() => readList("control"), listPauseMs)},
    zones: {kinds: RECORD_EVENTS, read: paced(() => readList("zones"), listPauseMs)},
    datasets: {kinds: RECORD_EVENTS, read: paced(() => readList("datasets"), listPauseMs)},
    problems: {kinds: ANY_EVENT, read: paced(() => readList("problems").then(() => { if (loaded) READERS.checks.read(); }), listPauseMs)},
    plugins: {kinds: ANY_EVENT, optional: true, read: paced(readPluginLists, listPauseMs)},
    checks: {kinds: null, optional: true, read: paced(() => redraw().then(readChecks).catch(() => {}), listPauseMs)}, // without them there is the reason alone
    traffic: {kinds: null, optional: true, read: paced(readTraffic, () => READ_PAUSE_MS)},
    holder: {kinds: ANY_EVENT, optional: true, read: paced(async () => { if (holders.has(why?.domain)) await readHolder(why.domain).then(redraw); }, listPauseMs)},
};

const redraw = paced(() => { derive(); show(); }, drawPauseMs);
const redrawEvents = paced(() => { readHistory(); showEvents(); }, drawPauseMs);

/* ---- events ---- */

let newestIndex = 0;
let listedIndex = Infinity; // the lists were read after the events up to this index
const newest = () => newestIndex;

/* An event can arrive both from the stream and in a response. The first copy is kept, because readHistory describes each
 * event only once. */
function keepEvent(event) {
    if (typeof event?.index !== "number" || events.has(event.index)) return;
    events.set(event.index, event);
    if (event.index <= newestIndex) return;
    newestIndex = event.index;
    if (events.size > EVENTS_MAX) events.delete(events.keys().next().value);
    if (event.index > listedIndex) Object.values(READERS).filter(reader => reader.kinds?.test(event.kind)).forEach(reader => reader.read());
}

let needsHistory = true;

function forgetEvents() {
    events.clear();
    past.last = newestIndex = 0;
    needsHistory = true;
}

/* Reads the events from one index up to before another, page by page. Without `before`, stops after the page that reaches
 * the index in the node's status, because a busy cluster always has further events. */
async function readEvents(from, before = Infinity) {
    const end = before < Infinity ? before : Number(data.status.details.index) + 1;
    const isAppended = from > newestIndex;
    do {
        const page = await get(`events?from=${from}&max=${EVENTS_PAGE}`);
        page.events.filter(event => event.index < before).forEach(keepEvent);
        if (page.events.length === 0 || page.next <= from) break;
        from = page.next;
    } while (from < end);
    const newestLast = [...events].sort((a, b) => a[0] - b[0]).slice(-EVENTS_MAX);
    events.clear();
    newestLast.forEach(([index, event]) => events.set(index, event));
    if (!isAppended) past.last = 0;
}

/* Older events come after the first picture: they tell who failed, and what it served. */
async function readOlder() {
    for (let oldest = Infinity; events.size && events.size < EVENTS_MAX;) {
        const first = events.keys().next().value;
        if (first <= 1 || first === oldest) break;
        oldest = first;
        await readEvents(Math.max(1, first - EVENTS_PAGE), first);
    }
    redraw();
}

/* ---- the node's status ---- */

let checkedAt = 0; // when all lists were requested last

/* Reads the lists and the recent events from the start. */
async function readAll() {
    needsHistory = false;
    checkedAt = Date.now();
    listedIndex = Number(data.status.details.index);
    await Promise.all([...Object.values(READERS).filter(reader => !reader.optional).map(reader => reader.read()),
        attempt("events", () => readEvents(Math.max(1, listedIndex - EVENTS_PAGE)))]);
    needsHistory ||= Boolean(failed.events);
    loaded = true;
    derive();
    show();
    Object.values(READERS).filter(reader => reader.optional).forEach(reader => reader.read());
    readOlder().catch(() => {});
}

async function readStatus() {
    try {
        const status = await get("status");
        const epoch = data.status?.details.epoch;
        if (epoch && epoch !== status.details.epoch) forgetEvents();
        data.status = status;
        if (needsHistory) {
            await readAll();
        } else {
            if (unreachable || Date.now() - checkedAt > CHECK_MS - POLL_MS / 2) {
                checkedAt = Date.now();
                Object.values(READERS).forEach(reader => reader.read());
            }
            if (!live) await attempt("events", () => readEvents(newest() + 1));
        }
        if (unreachable) streamTried = -STREAM_RETRY_MS; // the node is back: a stream is worth a try
        reached = Date.now();
        unreachable = null;
        $("token").hidden = true;
        follow();
    } catch (error) {
        unreachable = error;
        if (error.code === 401) askToken();
    }
    redraw();
}

const refresh = paced(readStatus, () => READ_PAUSE_MS);

/* ---- the event stream ---- */

let live = false;
let following = false;
let streamTried = -STREAM_RETRY_MS;

function takeFrame(frame) {
    const field = name => frame.match(new RegExp(`^${name}: (.*)$`, "m"))?.[1];
    if (field("event") === "reset") {
        forgetEvents();
        refresh();
    } else if (field("data")) {
        keepEvent(JSON.parse(field("data")));
        redrawEvents();
    }
}

let stopStream = new AbortController();

/* Without a stream the page asks every 2 s, as it does beside many other tabs. A hidden tab has none: it would keep a
 * connection that others need. */
async function follow() {
    if (document.hidden || following || performance.now() - streamTried < STREAM_RETRY_MS) return;
    following = true;
    stopStream = new AbortController(); // before anything is waited for: the tab may be hidden meanwhile
    streamTried = performance.now();
    let free = !navigator.locks; // they exist on https and localhost only
    for (let i = 0; i < STREAMS && !free; i++) {
        await navigator.locks.request(`stream ${i}`, {ifAvailable: true}, lock => {
            free = lock !== null;
            return free && readStream();
        });
    }
    if (!navigator.locks) await readStream();
    live = following = false;
    showLink();
}

/* EventSource would send no token. */
async function readStream() {
    try {
        const response = await fetch(`events?from=${newest() + 1}`, {headers: headersFor("text/event-stream"), signal: stopStream.signal});
        live = response.ok && /event-stream/.test(response.headers.get("Content-Type"));
        showLink();
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let text = "", part; live && !(part = await reader.read()).done;) {
            const frames = (text + part.value).split("\n\n");
            text = frames.pop();
            frames.forEach(takeFrame);
        }
        if (live) streamTried = -STREAM_RETRY_MS; // it ended, as when the node restarts
        else reader.cancel();
    } catch {
        if (live) streamTried = -STREAM_RETRY_MS;
    }
}

setInterval(() => {
    if (document.hidden) return;
    if (!live || Date.now() - reached >= CHECK_MS) refresh();
    if (loaded && !unreachable) READERS.services.read(); // a host can push a change before its event
}, POLL_MS);
document.addEventListener("visibilitychange", () => {
    streamTried = -STREAM_RETRY_MS;
    if (document.hidden) stopStream.abort();
    else refresh();
});

/* ---- tokens ---- */

function askToken() {
    $("token-why").textContent = sessionStorage.getItem(TOKEN) ? "Invalid token." : "Enter a token from the node's token file (the http.tokens setting). The read permission is sufficient.";
    if ($("token").hidden) {
        $("token").hidden = false;
        $("secret").focus();
    }
}

$("token").addEventListener("submit", event => {
    event.preventDefault();
    sessionStorage.setItem(TOKEN, $("secret").value.replace(/[^!-~]/g, ""));
    $("secret").value = "";
    refresh();
});
