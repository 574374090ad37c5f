/* Derives the services, machines and problems to show from the responses of the API. */

/* The nodes of a machine are one: nginx is a node of its own at the address of another. */
function joinNodes(nodes) {
    const machines = nodes.filter(node => node.roles.join() !== "nginx").map(node => [node]);
    const byAddress = new Map();
    for (const machine of machines) addTo(byAddress, ipOf(machine[0].addr), machine);
    for (const nginx of nodes.filter(node => node.roles.join() === "nginx")) {
        const beside = nginx.addr && byAddress.get(ipOf(nginx.addr)) || [];
        const own = beside.find(([node]) => nginx.name.startsWith(node.name)) || (beside.length === 1 ? beside[0] : null);
        if (own) own.push(nginx);
        else machines.push([nginx]);
    }
    return machines.map(all => all.length === 1 ? {...all[0], nodes: all} : ({...all[0], nodes: all, roles: [...new Set(all.flatMap(one => one.roles))], words: [...new Set(all.flatMap(one => one.words))],
        gone: all.every(one => one.gone) ? all[0].gone : null, mark: all.every(one => one.gone) || all.length === 1 ? all[0].mark
            : all.some(one => /bad|doubt/.test(one.mark)) ? "doubt" : all[0].mark}));
}

/* Everything that is shown, from `data`, `catalog` and `events`. */
const view = {services: [], members: [], problems: []};

function deriveServices(missed) {
    const goneOf = new Map();
    const sitesOf = new Map();
    for (const host of missed) new Set(host.serves).forEach(service => addTo(goneOf, service, host));
    for (const [site, service] of past.sites) if (/^[\w.-]+$/.test(site)) addTo(sitesOf, service, site);
    const lost = [...goneOf.keys()].filter(service => !catalog.services.has(service.toLowerCase())).map(service => readService([service], []));
    const services = [...catalog.services.values(), ...lost];
    for (const service of services) {
        const {instances, unwell, served} = service;
        const gone = service.gone = goneOf.get(service.name) || [];
        service.sites = sitesOf.get(service.name) || [];
        service.total = instances.length + gone.length;
        const {availability, cause} = instances[0]?.status || {};
        const isDrained = cause === "drained";
        service.isUnavailable = availability === "unavailable" || served === 0;
        if (service.isUnavailable) service.state = isDrained && !gone.length ? "rest" : "bad";
        else if (availability === "fallback" || service.hasUnavailableSite) service.state = "doubt";
        else service.state = gone.some(host => !host.gone.wasStopped) || unwell.some(one => one.state !== "rest") ? "doubt" : "ok";
        if (service.state === "ok" && returnsErrors(service.name)) service.state = "doubt";
    }
    const servedShare = service => service.state === "doubt" ? String(Math.floor(100 * service.served / service.total)).padStart(3, "0") : "";
    view.services = sortedByKey(services, service => `${rank(service.state)} ${servedShare(service)} ${service.key}`);
}

/* The instances of a service, unhealthy instances first. */
const sortedInstances = service => service.sortedInstances ||= sorted(service.instances, one => `${rank(one.state)} ${one.host}`);

/* The traffic split of a service as text; "": there is none. */
function describeSplit(service) {
    const split = service.instances[0]?.status.split;
    return split ? `split ${split}` : "";
}

let derivedMembers = {};

/* Most changes of the catalog do not affect the machines, whose map is expensive to draw. */
function deriveMembers(missed) {
    const degraded = new Set(view.services.flatMap(service => service.unwell.filter(one => one.state === "bad").map(one => one.host)));
    const signature = JSON.stringify([[...degraded].sort(), missed.map(host => [host.name, host.gone.index])]);
    if (derivedMembers.list === data.members && derivedMembers.signature === signature) return;
    derivedMembers = {list: data.members, signature};
    view.members = sorted(joinNodes(data.members.map(member => {
        const words = member.state.split(",");
        const state = words.includes("suspect") ? "doubt" : words.includes("stopping") ? "rest" : degraded.has(member.name) ? "doubt" : "ok";
        return {...member, addr: member.addr || "", words, mark: state};
    }).concat(missed.map(host => ({...host, words: [outageOf(host).word], mark: outageOf(host).state})))), member => member.name);
}

function derive() {
    readHistory();
    const missed = findMissed();
    deriveServices(missed);
    deriveMembers(missed);
    view.problems = listProblems();
}

/* Those of the control plane, as its leader sees them, else as they stand among the members. */
const voters = () => data.control ? data.control.nodes.filter(one => one.voter) : data.members.filter(one => /\bvoter\b/.test(one.state));

const STATE_OF_SEVERITY = {critical: "bad", warning: "doubt", info: "rest"};

/* Formats a problem for display. The node decides what is a problem (GET /problems), for this page and for `hivemind doctor`. */
function formatProblem({kind, severity, title, detail, command, node, subject}) {
    const target = {service: "service", node: "member"}[kind.split("_")[0]];
    const at = target && subject ? title.indexOf(` ${subject}`) + 1 : 0;
    const results = target === "service" ? [...checks].filter(([key]) => key.startsWith(`${subject} `)).map(([, result]) => result).filter(Boolean) : [];
    return {kind, subject, state: STATE_OF_SEVERITY[severity] || "doubt", key: `${kind} ${subject || title}`, run: command, on: node,
        title: at ? [prose(title.slice(0, at)), link(target, subject), prose(title.slice(at + subject.length))] : [prose(title)],
        detail: [prose(detail + (results.length ? ` (${[...new Set(results)].slice(0, 3).join("; ")})` : ""))]};
}

/* The problems of the cluster, followed by the requests of this page that failed. */
function listProblems() {
    const errors = Object.entries(unreachable ? {} : failed).filter(([list]) => !TOLD_BY[list] || data.members.some(one => one.roles.includes(TOLD_BY[list])));
    return [...data.problems.map(formatProblem),
        ...errors.map(([list, error]) => ({state: "bad", key: `list ${list}`, title: [`Cannot load the ${list}`], detail: [prose(error.message)]}))]
        .sort((a, b) => rank(a.state) - rank(b.state));
}
