/* The search field, which filters all lists. */

let asked = [];   // a row matches if it has all these words
let related = ""; // or this name, which the DNS name in the field belongs to

function readSearch() {
    if ($("find").value !== view.find) $("find").value = view.find;
    asked = (parseDomain() || parseSearch()).split(/\s+/).filter(Boolean);
    related = findRelatedName().toLowerCase();
}

const matches = text => asked.every(word => text.includes(word)) || (related !== "" && text.includes(related));
const matching = (list, textOf = one => one.text) => asked.length ? list.filter(one => matches(textOf(one))) : list;

/* What is searched of each thing, in lower case. The texts are made when the first search needs them. */
function serviceText(service) {
    service.text ??= joinWords([service.name, ...service.instances.map(one => `${one.host} ${one.addr} ${one.status.reason}`)]);
    return service.gone.length || service.sites.length ? `${service.text} ${joinWords([...service.gone.map(host => host.name), ...service.sites])}` : service.text;
}

function memberText(member) {
    const instances = instancesOn(member.name);
    if (member.textVersion !== catalog.version) {
        member.textVersion = catalog.version;
        member.text = joinWords([...member.nodes.map(node => node.name), member.addr, ...member.roles, ...member.words, ...instances.map(one => one.service)]);
    }
    return member.text;
}

/* The field proposes a name that this cluster answers for. */
function showProposal() {
    const [zone] = sources.zones.value;
    const label = cluster.services.findLast(one => one.working)?.name;
    $("find").placeholder = zone && label ? `Search, or look up a DNS name such as ${label}.${zone.zone}` : "Search";
}
