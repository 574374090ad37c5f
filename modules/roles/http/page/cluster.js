/* Joins the lists of the API into the rows for services and machines. A row has the worst state that the node reports for it. */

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

const cluster = {services: [], members: []};

const listMissingNodes = () => sources.summary.value?.missing ?? [];
const describeAbsence = node => ({state: stateOf(node.severity), word: node.stopped ? "stopped" : "failed"});

let sitesOfServices = {};

/* Maps the lowercase name of each service to the names of the sites that use it. */
function mapSitesOfServices() {
    const {sites} = sources.sites.value;
    if (sitesOfServices.sites === sites) return sitesOfServices.map;
    sitesOfServices = {sites, map: new Map()};
    for (const site of sites) new Set(site.paths.map(path => path.service)).forEach(service => addTo(sitesOfServices.map, service, site.name));
    return sitesOfServices.map;
}

function joinServices() {
    const severities = new Map(Object.entries(sources.summary.value?.services ?? {}));
    const paused = new Set(sources.summary.value?.paused);
    const sitesOf = mapSitesOfServices();
    const goneOf = new Map();
    for (const node of listMissingNodes()) new Set(node.services).forEach(service => addTo(goneOf, service.toLowerCase(), node));
    const lost = [...severities].filter(([key]) => !catalog.services.has(key)).map(([key, severity]) => readService([key, 0, severity], []));
    const services = [...catalog.services.values(), ...lost];
    for (const service of services) {
        const key = service.name.toLowerCase();
        service.gone = goneOf.get(key) ?? [];
        service.sites = sitesOf.get(key) ?? [];
        service.total = service.count + service.gone.length;
        service.isPaused = paused.has(key);
        service.stopping = findOwn(sources.summary.value?.stopping?.services, key);
        const reported = severities.has(key) ? stateOf(severities.get(key)) : service.catalogState;
        service.state = service.isPaused ? reported : worstOf(service.catalogState, reported);
    }
    const workingShare = service => service.state === "doubt" ? String(Math.floor(100 * service.working / (service.total || 1))).padStart(3, "0") : "";
    cluster.services = sortedByKey(services, service => `${rank(service.state)} ${workingShare(service)} ${service.key}`);
}

const findService = text => cluster.services.find(one => one.name.toLowerCase() === text.toLowerCase());
const findMachine = text => cluster.members.find(one => one.nodes.some(node => node.name.toLowerCase() === text.toLowerCase()));

const MEMBER_STATES = [["suspect", "doubt"], ["stopping", "rest"], ["alive", "ok"]];
let joinedMembers = {};

/* Most changes of the catalog do not affect the machines, whose map is expensive to draw. */
function joinMembers() {
    const list = sources.members.value;
    const degraded = new Set(cluster.services.flatMap(service => service.unwell.filter(one => one.state === "bad").map(one => one.host)));
    const signature = JSON.stringify([[...degraded].sort(), listMissingNodes()]);
    if (joinedMembers.list === list && joinedMembers.signature === signature) return;
    joinedMembers = {list, signature};
    const present = list.map(member => {
        const words = member.state.split(",");
        const state = MEMBER_STATES.find(([word]) => words.includes(word))?.[1] ?? "doubt";
        return {...member, addr: member.addr || "", words, mark: state === "ok" && degraded.has(member.name) ? "doubt" : state};
    });
    const names = new Set(list.map(member => member.name));
    const missing = listMissingNodes().filter(node => !names.has(node.name))
        .map(node => ({...node, addr: node.addr || "", gone: node, words: [describeAbsence(node).word], mark: describeAbsence(node).state}));
    cluster.members = sorted(joinNodes([...present, ...missing]), member => member.name);
}
