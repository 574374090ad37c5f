/* The search field, which filters all lists. */

let asked = [];   // a row matches if it has all these words
let related = ""; // or this name, which the DNS name in the field belongs to

function readSearch() {
    if ($("find").value !== view.find) $("find").value = view.find;
    asked = (parseDomain() || parseSearch()).split(/\s+/).filter(Boolean);
    related = findRelatedName().toLowerCase();
    if (isSearchPending() && !sources.search.error) sources.search.read();
}

const matches = text => asked.every(word => text.includes(word)) || (related !== "" && text.includes(related));
const matching = (list, textOf = one => one.text) => asked.length ? list.filter(one => matches(textOf(one))) : list;

/* ---- services and machines, whose instances the node searches (GET /ui/search) ---- */

/* No name or address has a control character, or is longer. */
const listNodeWords = () => [...new Set([related, ...asked])].filter(word => /^\P{Cc}{1,64}$/u.test(word)).slice(0, SEARCH_WORDS_MAX);
const isSearchPending = () => listNodeWords().some(word => !sources.search.value.found.has(word));
const describeEmptySearch = () => isSearchPending() && !sources.search.error ? "Searching" : "No matches";

/* Returns {version, found}. `found` maps each word to the sets of lower-case names `services` and `hosts`. */
async function readNodeSearch() {
    const [words, version, loaded] = [listNodeWords(), catalog.version, sources.search.value];
    if (!words.length || (loaded.version === version && !isSearchPending())) return loaded;
    const results = await get(`ui/search?words=${encodeURIComponent(words.join(" "))}`);
    return {version, found: new Map(results.map(({services, hosts}, i) => [words[i], {services: new Set(services), hosts: new Set(hosts)}]))};
}

/* Like `matching`, but a word also matches if the node has found it for the row's name. `kind` is "services" or "hosts". */
function matchingWithNode(list, textOf, kind) {
    if (!asked.length) return list;
    const {found} = sources.search.value;
    return list.filter(one => {
        const [text, key] = [textOf(one), one.name.toLowerCase()];
        const hasWord = word => text.includes(word) || found.get(word)?.[kind].has(key);
        return asked.every(hasWord) || (related !== "" && hasWord(related));
    });
}

/* What the page searches itself, in lower case. The texts are made when the first search needs them. */
function serviceText(service) {
    service.text ??= joinWords([service.name, ...service.listed.map(one => `${one.host} ${one.addr} ${one.status.reason}`)]);
    return service.gone.length || service.sites.length ? `${service.text} ${joinWords([...service.gone.map(host => host.name), ...service.sites])}` : service.text;
}

const memberText = member => member.text ??= joinWords([...member.nodes.map(node => node.name), member.addr, ...member.roles, ...member.words]);

const matchingServices = () => matchingWithNode(cluster.services, serviceText, "services");
const matchingMachines = () => matchingWithNode(cluster.members, memberText, "hosts");

/* The field proposes a name that this cluster answers for. */
function showProposal() {
    const [zone] = sources.zones.value;
    const label = cluster.services.findLast(one => one.working)?.name;
    $("find").placeholder = zone && label ? `Search, or look up a DNS name such as ${label}.${zone.zone}` : "Search";
}
