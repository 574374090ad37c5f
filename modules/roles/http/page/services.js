/* The list of services and their instances. */

const INSTANCE_WORDS = {ok: "healthy", rest: "out of service", doubt: "degraded", bad: "unhealthy"};
const SERVICE_WORDS = {ok: "healthy", rest: "drained", doubt: "degraded", bad: "down"};

/* The row links to the instance's host if `kind` is "member", and otherwise to its service. */
function makeInstanceRow({state, host, service, addr, reason, weight = 1}, kind) {
    const remark = [reason, weight === 1 ? "" : `weight ${weight}`].filter(Boolean).join(", ");
    return make("li", {}, mark(state, INSTANCE_WORDS[state]), link(kind, kind === "member" ? host : service), make("span", {class: "address"}, addr),
        remark ? make("span", {class: `why ${state === "ok" ? "soft" : state}`}, prose(remark)) : null);
}

const makeNoteRow = (...parts) => make("li", {}, make("span", {class: "why soft"}, ...parts));
const makeOmittedRows = omitted => omitted > 0 ? [makeNoteRow(`and ${formatCount(omitted)} more`)] : [];
const makeLoadingRow = () => makeNoteRow("Loading the instances");

/* Returns the states of the instances that are well. Those on a stopping host are out of service. */
function listWellStates({name, count, unwell}) {
    const stoppingCount = findOwn(sources.summary.value?.stopping?.instances, name.toLowerCase()) ?? 0;
    return Array.from({length: count - unwell.length}, (_, i) => i < stoppingCount ? "rest" : "ok");
}

const sortedInstances = new WeakMap();

function sortInstances(instances) {
    if (!sortedInstances.has(instances)) sortedInstances.set(instances, sorted(instances, one => `${rank(one.state)} ${one.host}`));
    return sortedInstances.get(instances);
}

/* Returns what the row of a service shows. */
function describeService(service) {
    const {name, state, isPaused, stopping, working, total, sites, gone, listed, unwell} = service;
    const dots = [...gone.map(node => describeAbsence(node).state), ...unwell.map(one => one.state), ...total > MARKS ? [] : listWellStates(service)];
    const row = {name, state, isPaused, pause: findPause(name), stopping, working, total, site: sites[0], siteCount: sites.length, split: listed[0]?.status.split,
        dots: dots.sort((a, b) => rank(a) - rank(b)).slice(0, MARKS)};
    if (!isExpanded(name)) return row;
    const all = findAllInstances(service);
    const instances = sortInstances(all ?? listed);
    return {...row, details: {instances: instances.slice(0, INSTANCES), isLoading: !all, gone: gone.slice(0, INSTANCES), sites: sites.slice(0, TABLE_ROWS),
        omitted: Math.max(0, instances.length - INSTANCES) + Math.max(0, gone.length - INSTANCES),
        domains: sources.zones.value.slice(0, 3).map(zone => `${name}.${zone.zone}`)}};
}

function createServiceRow(service) {
    const summary = make("summary", {onclick: event => {
        event.preventDefault();
        navigate({service: toggled(view.service, service.name)});
    }});
    return make("li", {}, make("details", {}, summary, make("ul", {class: "instances"})));
}

function makeServiceDetails({instances, isLoading, gone, omitted, sites, domains}) {
    return [...instances.map(instance => makeInstanceRow(instance, "member")),
        ...gone.map(node => {
            const {state, word} = describeAbsence(node);
            return make("li", {}, mark(state, word), link("member", node.name), make("span", {class: state}, word));
        }),
        ...isLoading ? [makeLoadingRow()] : makeOmittedRows(omitted),
        ...sites.map(site => makeNoteRow("Site ", link("site", site))),
        ...domains.map(domain => makeNoteRow(link("find", domain, name(`Show how ${domain} resolves`))))];
}

function updateServiceRow(row, {name: service, state, isPaused, pause, stopping, working, total, site, siteCount, split, dots, details}) {
    const [summary, list] = row.firstChild.children;
    const remarks = [isPaused && "paused", ...describePause(pause), stopping, split && `split ${split}`,
        site && (siteCount > 1 ? `${site} and ${count(siteCount - 1, "more site")}` : site)].filter(Boolean);
    row.firstChild.open = Boolean(details);
    summary.replaceChildren(mark(state, isPaused ? "paused" : stopping ? "stopping" : SERVICE_WORDS[state]),
        make("span", {class: "subject"}, make("span", {class: "name"}, name(service)), ...remarks.map(text => make("span", {class: "soft"}, name(text)))),
        make("span", {class: "dots"}, ...dots.map(dot => mark(dot))),
        make("span", {class: `count ${state === "ok" ? "soft" : state}`}, total ? `${formatCount(working)} of ${formatCount(total)}` : "none"));
    list.replaceChildren(...details ? makeServiceDetails(details) : []);
}

/* An expanded service is shown even if it does not match the search. */
function showServices() {
    const list = matchingServices();
    const first = new Set(list.slice(0, countRows("services")));
    const shown = view.service.length ? cluster.services.filter(one => first.has(one) || isExpanded(one.name)) : [...first];
    showFreshness("services", sources.services);
    $("services-count").textContent = formatShare(list, cluster.services);
    $("lists").classList.toggle("few", list.length <= FEW);
    showMore("services", list.length);
    if (shown.length || !sources.services.updatedAt) {
        fill($("services-list"), shown.map(describeService), one => one.name.toLowerCase(), createServiceRow, updateServiceRow);
        return;
    }
    const advice = ["No services are registered yet. To register an application on port 8080, run this on its machine:", command("hivemind announce web 8080")];
    fill($("services-list"), [asked.length ? describeEmptySearch() : ""], () => "", () => make("li", {class: "empty"}), (row, text) => row.replaceChildren(...text ? [text] : advice));
}
