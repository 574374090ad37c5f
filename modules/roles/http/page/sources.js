/* The lists that the page loads: when each is read again, and whether it is current. No list waits for another list's response,
 * except that a role's list needs the members, and that the events briefly wait for the first picture. */

/* The page keeps the node busy with one list for at most a twentieth of the time. In a small cluster, a slow response has waited
 * for a node that is down, and is no reason for a long pause. */
function listPauseMs(durationMs) {
    const size = catalog.instanceCount + sources.members.value.length + sources.sites.value.sites.length;
    return Math.max(READ_PAUSE_MS, Math.min(20 * durationMs, POLL_MS + size, PAUSE_MAX_MS));
}

/* An update of the catalog grows with the pause before it, so that pause is short. */
const catalogPauseMs = durationMs => Math.max(READ_PAUSE_MS, Math.min(POLL_MS, 10 * durationMs));

class Source {
    error = null;    // of the last request
    updatedAt = 0;   // when `value` arrived; 0: it has not
    requestedAt = 0; // 0: no request is pending
    durationMs = 0;  // of the last successful request

    /* `load` returns the new value. `kinds` matches the events that can change the value, and `onChange` runs after a change. */
    constructor({value = null, load, kinds = null, onChange = () => {}, pauseMs = listPauseMs}) {
        Object.assign(this, {value, load, kinds, onChange});
        this.read = paced(() => this.#update(), pauseMs);
    }

    get isOutdated() {
        const isLate = this.requestedAt && Date.now() - this.requestedAt > Math.max(SLOW_MS, 3 * this.durationMs);
        const isNodeSilent = this !== sources.status && sources.status.isOutdated;
        return Boolean(this.updatedAt && (this.error || isNodeSilent || isLate || Date.now() - this.updatedAt > AGE_MAX_MS));
    }

    get isLoading() { return !this.updatedAt && !this.error; }

    get isCurrent() { return this.updatedAt > 0 && !this.isOutdated; }

    async #update() {
        const [before, wasCurrent] = [this.value, this.isCurrent];
        this.requestedAt = Date.now();
        try {
            this.value = await this.load();
            Object.assign(this, {error: null, updatedAt: Date.now(), durationMs: Date.now() - this.requestedAt});
        } catch (error) {
            this.error = error;
            if (this !== sources.status && (!(error instanceof Refused) || error.code === 401)) sources.status.read();
        }
        this.requestedAt = 0;
        if (this.value !== before) this.onChange();
        if (this.value !== before || !wasCurrent || this.error) redraw();
    }
}

const needsToken = () => sources.status.error?.code === 401;
const hasRole = role => sources.members.value.some(member => member.roles.includes(role) && !member.state.includes("stopping"));

/* A role's list is empty if no member has the role, or if the role's module is not installed on this node. */
async function getFromRole(role, path) {
    return hasRole(role) ? get(path).catch(error => error.code === 404 ? [] : Promise.reject(error)) : [];
}

const readSources = (...names) => names.forEach(source => sources[source].read());

const ROLE_LISTS = ["zones", "datasets", "vips", "traffic", "lookup"];
let knownRoles = null;

function readListsOfNewRoles() {
    const roles = ["dns", "store", "vip", "nginx"].filter(hasRole).join();
    if (roles !== knownRoles) readSources(...ROLE_LISTS);
    knownRoles = roles;
}

const ANY_EVENT = /./;
const RECORD_EVENTS = /^(member_|epoch_|record)/;

const sources = {
    status: new Source({load: readStatus, pauseMs: () => READ_PAUSE_MS}),
    summary: new Source({load: () => get("ui/summary"), kinds: ANY_EVENT}),
    services: new Source({value: 0, load: readCatalog, kinds: /^(host_|lite_|member_|epoch_|record)/, pauseMs: catalogPauseMs,
        onChange: () => redraw().then(() => {
            readSources("summary", "sites", "site", "checks", "lookup", "groups");
            refreshOpenDetails();
        })}),
    instances: new Source({value: new Map(), load: readExpandedServices, pauseMs: () => DRAW_PAUSE_MS}),
    machine: new Source({load: readOpenMachine, pauseMs: () => DRAW_PAUSE_MS}),
    search: new Source({value: {version: 0, found: new Map()}, load: readNodeSearch, pauseMs: () => DRAW_PAUSE_MS}),
    groups: new Source({load: readServiceGroups}),
    members: new Source({value: [], load: async () => (await get("members?all")).members, kinds: /^(member_|epoch_)/,
        onChange: readListsOfNewRoles}),
    sites: new Source({value: {sites: [], omitted: 0}, load: () => get("ui/sites"), kinds: ANY_EVENT}),
    zones: new Source({value: [], load: () => getFromRole("dns", "zones"), kinds: RECORD_EVENTS, onChange: () => readSources("lookup")}),
    datasets: new Source({value: [], load: () => getFromRole("store", "store"), kinds: RECORD_EVENTS}),
    vips: new Source({value: [], load: () => getFromRole("vip", "vip"), kinds: ANY_EVENT}),
    traffic: new Source({load: readTraffic, pauseMs: () => READ_PAUSE_MS}),
    events: new Source({load: readNewEvents, pauseMs: () => READ_PAUSE_MS}),
    checks: new Source({value: new Map(), load: readChecks}),
    site: new Source({load: readOpenSite, kinds: ANY_EVENT}),
    lookup: new Source({load: readLookup, kinds: ANY_EVENT, pauseMs: () => DRAW_PAUSE_MS}),
};

/* The first picture has these lists, or their errors. */
const isOpening = () => !sources.status.error && [sources.summary, sources.services, sources.members].some(source => source.isLoading);

/* The reader's requests for these lists wait for no long pause, but their repetitions do. */
const refreshOpenDetails = paced(() => Promise.all([sources.instances, sources.machine, sources.search].map(source => source.read())), catalogPauseMs);

let checkedAt = 0; // when all lists were requested last

/* Also reads the lists that are due. A hidden tab needs only the summary, for its title and its icon. */
async function readStatus() {
    const status = await get("status");
    const before = sources.status.value;
    if (before && before.details.epoch !== status.details.epoch) forgetEvents();
    if (sources.status.error) retryStream();
    nodeIndex = Number(status.details.index);
    if (sources.status.error || Date.now() - checkedAt > CHECK_MS - POLL_MS / 2) {
        checkedAt = Date.now();
        readSources(...document.hidden && before ? ["summary"] : ["summary", "members", "sites", "site", "checks", "groups", ...ROLE_LISTS]);
        if (!document.hidden) refreshOpenDetails();
    }
    if (!document.hidden || !before) readSources("services", "events"); // a host can push a change before its event
    const isSame = before && ["name", "release", "epoch"].every(key => before.details[key] === status.details[key]);
    return isSame ? before : status;
}

let outdatedSources = "";

function poll() {
    const outdated = Object.values(sources).map(source => source.isOutdated).join();
    if (outdated !== outdatedSources) redraw();
    outdatedSources = outdated;
    sources.status.read();
}

/* Shows in a section that its list is loading or outdated. An outdated section has nothing green (style.css). */
function showFreshness(id, source) {
    $(id).classList.toggle("outdated", !source.isCurrent);
    const waiting = source.error ? "Not loaded" : "Loading";
    $(id).querySelector(".freshness").textContent = source.isOutdated ? `Outdated since ${formatTime(source.updatedAt)}` : source.updatedAt ? "" : waiting;
}
