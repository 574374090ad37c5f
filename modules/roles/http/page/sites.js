/* The table of sites, from GET /ui/sites. */

const SITE_SOURCES = {declared: "site file", announced: "instance", lost: "reserved"};
const CLIENT_WORDS = new Map([["any", "any client"], ["none", "no client"]]);

const makeRemark = text => text ? make("div", {class: "soft"}, prose(text)) : null;
const makeState = ({severity, state, reason, pause}) => make("div", {}, ...markedText(stateOf(severity), state), makeRemark(reason), ...makePauseNotes(pause));

function makeCertificate(certificate) {
    if (!certificate) return make("div", {class: "soft"}, "none");
    const {severity, state, detail, ends, root} = certificate;
    const text = {valid: `until ${formatTime(1000 * ends)}`, expired: `expired ${formatTime(1000 * ends)}`, pending: "not issued yet"}[state] ?? state;
    return make("div", {}, ...markedText(stateOf(severity), text), makeRemark(root && "private CA"), makeRemark(detail));
}

/* The rules in the site's panel have all denied networks. */
function describeClients(clients, denied) {
    const admitted = clients.map(one => CLIENT_WORDS.get(one) ?? one).join(", ");
    const omitted = denied.length > DENIED_MAX ? ` and ${count(denied.length - DENIED_MAX, "more network")}` : "";
    return denied.length ? `${admitted} except ${denied.slice(0, DENIED_MAX).join(", ")}${omitted}` : admitted;
}

/* The prefix, the backend and the clients of a path. */
function makePath({prefix, service, strip, redirect, clients, denied, login, users}) {
    const backend = redirect ? ["redirect to ", name(redirect)] : [service && link("service", service), strip ? " (without the prefix)" : ""];
    return make("div", {class: "path"}, make("code", {}, name(prefix)), make("span", {}, ...backend),
        make("span", {}, name(describeClients(clients, denied)),
            ...login ? [", login at ", link("service", login)] : [],
            ...users.length ? [", with the password of ", name(users.join(", "))] : []));
}

/* Every list of a site's paths ends with this note. */
const makeAccessNote = site => makeRemark(site.private_name ? "Private name: nginx refuses public peers outside the cluster" : "");

function makeSiteCells(site) {
    const cell = (label, ...parts) => make("td", {"data-label": label}, make("div", {}, ...parts));
    return [make("th", {scope: "row"}, link("site", site.name)), cell("State", makeState(site)), cell("Paths", ...site.paths.map(makePath), makeAccessNote(site)),
        cell("Source", SITE_SOURCES[site.source] ?? site.source), cell("Certificate", makeCertificate(site.certificate))];
}

const siteText = site => joinWords([site.name, site.state, ...site.paths.flatMap(path => [path.prefix, path.service, path.redirect, path.login, ...path.users, ...path.clients, ...path.denied])]);

/* Returns the site that the search names, or else the nearest wildcard that covers the name, in a list. */
function findNamedSite(sites) {
    const labels = asked.length === 1 ? asked[0].split(".") : [];
    const names = labels.map((_, i) => [...i ? ["*"] : [], ...labels.slice(i)].join("."));
    return names.flatMap(wanted => sites.filter(site => site.name === wanted)).slice(0, 1);
}

/* Rows that need attention come first, after the site that the search names. */
function showSites() {
    const list = sources.sites.value;
    list.sorted ??= sorted(list.sites, one => `${rank(stateOf(one.severity))} ${rank(stateOf(one.certificate?.severity ?? "ok"))} ${one.name}`);
    showTable("sites", list.sorted, {keyOf: one => one.name, textOf: siteText, makeCells: makeSiteCells, best: findNamedSite(list.sites),
        note: list.omitted ? `, and ${formatCount(list.omitted)} not listed` : ""});
}
