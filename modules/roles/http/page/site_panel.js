/* The panel of one site: its paths with their instances, its certificate, and all its rules. */

/* Returns {asked, site}, where `site` is undefined for an unknown name, or null while no panel is open. */
async function readOpenSite() {
    const asked = view.site;
    return asked ? {asked, site: (await get(`ui/sites?site=${encodeURIComponent(asked)}`)).sites[0]} : null;
}

const isUnset = value => value === "" || value === false || value === null || value.length === 0;

/* Shows any JSON value with the keys of the API, so that a new key of sites needs no change here. */
function makeRules(value) {
    if (typeof value !== "object") return name(String(value));
    if (!Array.isArray(value)) {
        return make("dl", {class: "rules"}, ...Object.entries(value).filter(([, one]) => !isUnset(one))
            .map(([key, one]) => make("div", {}, make("dt", {}, name(key)), make("dd", {}, makeRules(one)))));
    }
    return value.some(one => typeof one === "object") ? make("ul", {}, ...value.map(one => make("li", {}, makeRules(one)))) : name(value.join(", "));
}

/* Returns the keys of a site or a route for a reader: with removed headers, and without the digests of passwords. */
function spellOptions(options) {
    const {response_headers: headers, login} = options;
    return {...options,
        ...headers && {response_headers: Object.fromEntries(Object.entries(headers).map(([header, value]) => [header, value || "(removed)"]))},
        ...login?.users && {login: {users: Object.keys(login.users)}}};
}

/* The panel shows these keys of GET /sites in other places. A site file does not have them. */
const DERIVED_KEYS = ["rules_from", "clients", "guards", "guard_warning", "private_name"];
const listStatedRules = rules => spellOptions(Object.fromEntries(Object.entries(rules).filter(([key]) => !DERIVED_KEYS.includes(key))));

function makeSiteRules({name: site, rules}) {
    const title = rules.rules_from && rules.rules_from !== site ? ["Rules of ", link("site", rules.rules_from)] : ["Rules"];
    return make("div", {id: "site-rules"}, make("h3", {}, ...title), makeRules({...listStatedRules(rules), routes: rules.routes?.map(listStatedRules) ?? []}));
}

/* Returns the site with the result of each failing check in the reason of its instance. */
function addCheckResultsToSite(site) {
    const addResult = (service, one) => {
        const result = one.severity === "ok" ? "" : findCheckResult(service, one.host, one.addr.split(":").at(-1));
        return {...one, reason: [one.reason, result].filter(Boolean).join(": ")};
    };
    return {...site, instances: Object.fromEntries(Object.entries(site.instances).map(([service, {listed, omitted}]) =>
        [service, {listed: listed.map(one => addResult(service, one)), omitted}]))};
}

function makePathDetails(site, path) {
    const {listed, omitted} = findOwn(site.instances, path.service) ?? {listed: [], omitted: 0};
    return make("li", {}, makePath(path), path.severity === "ok" ? null : makeState(path),
        make("ul", {class: "instances"}, ...listed.map(one => makeInstanceRow({...one, state: stateOf(one.severity)}, "member")), ...makeOmittedRows(omitted)));
}

/* The log has personal data, so it stays on the nginx machines. A wildcard matches by its suffix. */
function makeLogSearch(site) {
    const pattern = site.name.startsWith("*") ? `${site.name.slice(1)}","method"` : `"site":"${site.name}"`;
    return make("div", {id: "site-log"}, make("h3", {}, "Latest requests"),
        command(`grep -F ${shellWord(pattern)} /var/log/nginx/hivemind-requests.log | tail`, "an nginx machine"));
}

/* The link uses HTTP, because a device that needs the root cannot use HTTPS yet. */
function makeRoot(site) {
    const {fingerprint, path} = site.certificate.root;
    return make("div", {id: "site-root"}, /^[\w.-]+$/.test(site.name) ? make("a", {href: `http://${site.name}${path}`}, "Download") : null,
        make("div", {class: "soft"}, "SHA-256 ", ...fingerprint.split(/(?<=:)/).flatMap(part => [part, make("wbr", {})])));
}

function makeSiteDetails(site) {
    const address = `${site.certificate?.state === "valid" ? "https" : "http"}://${site.name}/`;
    return [makeFacts({State: makeState(site), Certificate: makeCertificate(site.certificate), "Root certificate": site.certificate?.root && makeRoot(site),
        Address: /^[\w.-]+$/.test(site.name) && make("a", {href: address}, address)}),
        make("div", {class: "columns"},
            make("div", {}, make("h3", {}, "Paths and instances"), make("ul", {id: "site-paths"}, ...site.paths.map(path => makePathDetails(site, path))), makeAccessNote(site)),
            makeSiteRules(site)),
        makeLogSearch(site)];
}

function showSitePanel() {
    $("site").hidden = !view.site || !sources.status.updatedAt;
    if ($("site").hidden) return;
    const {value, error} = sources.site;
    const isLoaded = value?.asked === view.site;
    const note = isLoaded ? "Site not found." : error ? `Cannot load the site: ${error.message}` : "Loading";
    showFreshness("site", sources.site);
    setParts($("site-title"), name(view.site));
    fill($("site-details"), [isLoaded && value.site ? addCheckResultsToSite(value.site) : note], () => 0, () => make("div"),
        (row, site) => row.replaceChildren(...site === note ? [makeRemark(note)] : makeSiteDetails(site)));
}

$("site-close").addEventListener("click", () => navigate({site: ""}));
