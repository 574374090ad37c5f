/* The lists of services, sites, virtual IPs and events. */

/* Rows on demand: the button below a list shows as many again. */
const FIRST_ROWS = {problems: 6, traffic: 5, services: ROWS, events: EVENT_ROWS, sites: TABLE_ROWS, vips: TABLE_ROWS};
const shownRows = {...FIRST_ROWS};

function showMore(list, total) {
    const left = total - shownRows[list];
    $(`${list}-more`).hidden = left <= 0;
    $(`${list}-more`).textContent = left > ROWS * 5 ? `Show ${ROWS * 5} more of ${left.toLocaleString("en")}` : `Show ${left} more`;
}

for (const list of Object.keys(shownRows)) {
    $(`${list}-more`).addEventListener("click", () => { shownRows[list] += ROWS * 5; show(); });
}

const told = (list, all) => list.length === all.length ? all.length.toLocaleString("en") : `${list.length.toLocaleString("en")} of ${all.length.toLocaleString("en")}`;

function instanceRow(one, kind) {
    const text = {ok: "healthy", rest: "out of service", doubt: "degraded", bad: "unhealthy"}[one.state];
    return make("li", {}, mark(one.state, text), link(kind, one[kind === "member" ? "host" : "service"]), make("span", {class: "address"}, one.addr || ""),
        one.reason || one.weight !== 1 ? make("span", {class: `why ${one.state === "ok" ? "soft" : one.state}`}, prose([one.reason, one.weight !== 1 ? `weight ${one.weight}` : ""].filter(Boolean).join(", "))) : null);
}

/* The number of instances and failed hosts of a service that are not shown. */
const countOmitted = service => Math.max(0, service.instances.length - INSTANCES) + Math.max(0, service.gone.length - INSTANCES);
const omittedRow = text => make("li", {}, make("span"), make("span", {class: "soft"}, text));

const opened = new Set(); // services whose instances are shown

/* The search proposes a name that this cluster answers for. */
function showProposal() {
    const [zone] = data.zones;
    const label = view.services.findLast(one => one.served)?.name || (data.status && `${data.status.details.name}.host`);
    $("find").placeholder = zone && label ? `Search, or look up a DNS name such as ${label}.${zone.zone}` : "Search";
}

function showServices() {
    const list = matching(view.services, serviceText);
    $("services-count").textContent = told(list, view.services);
    $("lists").classList.toggle("few", list.length <= FEW);
    const linked = place().get("service");
    const rows = list.filter((one, i) => i < shownRows.services || one.name === linked).map(one => ({name: one.name, state: one.state, served: one.served, total: one.total, sites: one.sites,
        split: one.split ??= describeSplit(one),
        dots: [...one.gone.map(host => outageOf(host).state), ...(one.total > MARKS ? one.unwell : one.instances).map(instance => instance.state).sort((a, b) => rank(a) - rank(b))].slice(0, MARKS),
        instances: opened.has(one.name) ? sortedInstances(one).slice(0, INSTANCES) : [], omitted: countOmitted(one),
        gone: opened.has(one.name) ? one.gone.slice(0, INSTANCES).map(host => ({host: host.name, ...outageOf(host)})) : []}));
    fill($("services-list"), rows, one => one.name, one => {
        const details = make("details", {"data-service": one.name, ontoggle: () => {
            opened[details.open ? "add" : "delete"](one.name);
            showServices();
        }}, make("summary"), make("ul", {class: "instances"}));
        return make("li", {}, details, make("div", {class: "site"}));
    }, (row, one) => {
        const [summary, instances] = row.firstChild.children;
        summary.replaceChildren(mark(one.state, {ok: "healthy", doubt: "degraded", bad: "down"}[one.state]), make("span", {class: "name"}, name(one.name)),
            make("span", {class: "dots"}, ...one.dots.map(state => mark(state))),
            make("span", {class: `count ${one.state === "ok" ? "soft" : one.state}`}, one.total ? `${one.served.toLocaleString("en")} of ${one.total.toLocaleString("en")}` : "none"));
        const remarks = [...one.split ? [make("span", {class: "soft"}, one.split)] : [], ...one.sites.slice(0, 1).map(site => make("a", {class: "soft", href: `//${site}/`}, site))];
        row.lastChild.replaceChildren(...remarks.length ? [make("span", {class: "name", "aria-hidden": "true"}, one.name), ...remarks] : []);
        instances.replaceChildren(...one.instances.map(instance => instanceRow(instance, "member")),
            ...one.gone.map(({host, state, word}) => make("li", {}, mark(state, word), link("member", host), make("span", {class: state}, word))),
            ...one.sites.slice(1).map(site => make("li", {}, make("span"), make("a", {href: `//${site}/`}, site))),
            ...(one.omitted ? [omittedRow(`and ${one.omitted.toLocaleString("en")} more (unhealthy instances are listed first)`)] : []),
            ...data.zones.slice(0, 3).map(zone => make("li", {}, make("span"), make("a", {class: "soft", href: `#find=${encodeURIComponent(`${one.name}.${zone.zone}`)}`}, "Show how ", name(`${one.name}.${zone.zone}`), " resolves"))));
        for (const item of instances.querySelectorAll("li > a.soft")) item.style.gridColumn = "2 / -1";
    });
    showMore("services", list.length);
    if (!list.length && loaded) fill($("services-list"), [0], () => "", () => make("li", {class: "empty"}, ...asked.length ? ["No matches"] : ["No services are registered yet. To register an application on port 8080, run this on its machine:", command("hivemind announce web 8080")]), () => {});
}

/* ---- sites and virtual IPs ---- */

/* Returns the state and the description of the certificate that nginx presents for a site, or null if there is none.
 * A wildcard certificate covers one label. */
function describeCertificate(site, certificatesByName) {
    const own = certificatesByName.get(site) || [];
    const wildcard = certificatesByName.get(site.replace(/^[^.]*/, "*")) || [];
    const candidates = [...own, ...wildcard];
    const secondsLeft = one => one.ends - Date.now() / 1000;
    const certificate = candidates.find(one => secondsLeft(one) > 0) || candidates[0];
    if (!certificate) return null;
    if (!certificate.ends) return {state: certificate.fix ? "doubt" : "rest", text: "not issued yet", detail: certificate.state};
    if (secondsLeft(certificate) <= 0) return {state: "bad", text: `expired ${certificate.until}`, detail: ""};
    const days = Math.floor(secondsLeft(certificate) / 86400);
    const hasOtherProblem = certificate.fix && !certificate.details?.only_expiring;
    return {state: certificate.fix ? "doubt" : "ok", isValid: true, text: `${certificate.until} (in ${count(days, "day")})`, detail: hasOtherProblem ? certificate.state : ""};
}

/* Returns a table cell with one line for each array of parts, or with the text `unset` if there are no lines. */
function makeCell(label, lines, unset = "–") {
    if (!lines.length) return make("td", {class: "unset soft"}, unset);
    return make("td", {"data-label": label}, make("div", {}, ...lines.map(parts => make("div", {}, ...parts))));
}

const SITE_SOURCES = {declared: "site file", announced: "instance", lost: "reserved", reserved: "reserved"};
const describeNetworks = list => list.replaceAll(",", ", ") || "no client";

/* Returns the state of a site and its description. `services` maps lowercase names to services, and `outages` has the subjects of
 * the problems site_unavailable. */
function describeAvailability({site, service, routes, redirect, logins = []}, services, outages) {
    const isDown = one => services.get(one.toLowerCase())?.isUnavailable ?? true;
    if (redirect) return {state: "ok", text: "redirects"};
    if (isDown(service)) return {state: services.get(service.toLowerCase())?.state === "rest" ? "rest" : "bad", text: "unavailable"};
    const failedLogin = logins.find(login => login.service && isDown(login.service));
    if (failedLogin) return {state: failedLogin.prefix === "/" ? "bad" : "doubt", text: "login unavailable"};
    if (outages.has(site)) return {state: "bad", text: "unavailable"};
    if (routes.some(route => isDown(route.service) || outages.has(site + route.prefix))) return {state: "doubt", text: "route unavailable"};
    return {state: "ok", text: "available"};
}

function makeSiteCells({site, service, routes, redirect, allowlists, restrictions = [], logins = [], source, certificate, availability}) {
    const address = `${certificate?.isValid ? "https:" : "http:"}//${site}/`;
    const networks = allowlists.map((list, i) => [i ? "and " : "", name(describeNetworks(list))]);
    for (const {prefix, allowlist} of restrictions) networks.push([make("code", {}, name(prefix)), ": ", name(describeNetworks(allowlist))]);
    const expiry = certificate ? [[mark(certificate.state), make("span", {class: certificate.state === "ok" ? "" : certificate.state}, certificate.text)]] : [];
    if (certificate?.detail) expiry.push([make("span", {class: "soft"}, prose(certificate.detail))]);
    return [make("th", {scope: "row"}, /^[\w.-]+$/.test(site) ? make("a", {href: address}, site) : name(site)),
        makeCell("State", [[mark(availability.state), make("span", {class: availability.state === "ok" ? "" : availability.state}, availability.text)]]),
        makeCell("Service", service ? [[link("service", service)]] : []),
        makeCell("Routes", routes.map(route => [make("code", {}, name(route.prefix)), " → ", link("service", route.service), route.strip ? " (without the prefix)" : ""])),
        makeCell("Redirect", redirect ? [[name(redirect)]] : []),
        makeCell("Allowlist", networks, "any client"),
        makeCell("Login", logins.map(login => [...login.prefix === "/" ? [] : [make("code", {}, name(login.prefix)), ": "],
            login.service ? link("service", login.service) : "none"])),
        makeCell("Source", [[source]]),
        makeCell("Certificate", expiry, "none")];
}

function makeVipCells({address, service, host}) {
    return [make("th", {scope: "row", class: "address"}, name(address)),
        make("td", {}, view.services.some(one => one.name === service) ? link("service", service) : name(service)),
        make("td", {}, ...host ? [mark("ok"), link("member", host)] : [mark("bad"), make("span", {class: "bad"}, "no holder")])];
}

const listValues = value => value && typeof value === "object" ? Object.values(value).flatMap(listValues) : [value];

/* Shows the rows that match the search. A table without such rows is hidden. */
function showTable(list, rows, keyOf, makeCells, note = "") {
    const found = rows.filter(row => !asked.length || matches(listValues(row).join(" ").toLowerCase()));
    $(list).hidden = found.length === 0;
    $(`${list}-count`).textContent = told(found, rows) + note;
    fill($(`${list}-list`), found.slice(0, shownRows[list]), keyOf, () => make("tr"), (row, one) => row.replaceChildren(...makeCells(one)));
    showMore(list, found.length);
}

/* Rows that need attention come first. */
function showTables() {
    const certificatesByName = new Map();
    for (const one of data.certificates || []) certificatesByName.set(one.site, [...certificatesByName.get(one.site) || [], one]);
    const services = new Map(view.services.map(one => [one.name.toLowerCase(), one]));
    const outages = new Set(data.problems.filter(one => one.kind === "site_unavailable").map(one => one.subject));
    const sites = (data.sites?.sites || []).map(one => ({...one, availability: describeAvailability(one, services, outages),
        source: SITE_SOURCES[one.source] || one.source, certificate: describeCertificate(one.site, certificatesByName)}));
    showTable("sites", sorted(sites, one => `${rank(one.availability.state)} ${rank(one.certificate?.state || "ok")} ${one.site}`), one => one.site, makeSiteCells,
        data.sites?.omitted ? `, and ${data.sites.omitted.toLocaleString("en")} not listed` : "");
    showTable("vips", sorted(data.vips || [], one => `${one.host ? 1 : 0} ${one.address}`), one => one.address, makeVipCells);
}

const eventText = (host, text) => host && text.startsWith(host) ? [link("member", host), prose(text.slice(host.length))] : [prose(text)];
$("events-own").addEventListener("change", () => showEvents());

/* Does the other event tell all of this one? An nginx comes and goes with its machine, and who uses a token is written twice. */
function isBeside(event, other) {
    const ip = member => ipOf(member.details?.addr || "");
    const isNginx = member => member.details?.roles.join() === "nginx";
    return (event.index > other.index && event.details?.records?.[0]?.scope === "tokens" && event.summary === other.summary)
        || (/^member_(joined|failed|stopped|left)$/.test(event.kind) && event.kind === other.kind && isNginx(event) && !isNginx(other) && ip(event) === ip(other));
}

let shownIndex = 0;

function showEvents() {
    const own = $("events-own").checked;
    const all = [...events.values()].filter(event => own || event.said).filter((event, i, near) => own || !near.slice(Math.max(0, i - 4), i + 5).some(other => isBeside(event, other)));
    const list = matching(all).reverse();
    $("events-count").textContent = told(list, all);
    const rows = [];
    let day = new Date().toDateString();
    for (const event of list.slice(0, shownRows.events)) {
        const date = new Date(event.time);
        if (date.toDateString() !== day) {
            day = date.toDateString();
            rows.push({day: date.toLocaleDateString("en-GB", {weekday: "long", day: "numeric", month: "long", year: "numeric"})});
        }
        rows.push(event);
    }
    const before = shownIndex;
    fill($("timeline"), rows, row => row.day || row.index, row => row.day ? make("li", {class: "day"}) : make("li", before && row.index > before ? {class: "new"} : {}), (row, event) => {
        if (event.day) {
            row.textContent = event.day;
            return;
        }
        const [state, text] = event.said || ["", event.summary];
        row.replaceChildren(make("time", {datetime: event.time, title: `event ${event.index}, ${event.time}`}, clock(Date.parse(event.time))),
            state ? mark(state) : make("span"), make("span", {class: state ? "" : "soft"}, ...eventText(event.host, text)));
    });
    shownIndex = newest();
    showMore("events", list.length);
    if (!list.length && loaded) fill($("timeline"), [0], () => "", () => make("li", {class: "day soft"}, "No matches"), () => {});
}
