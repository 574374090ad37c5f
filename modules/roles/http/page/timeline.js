/* The list of events. */

/* `hosts` has what the events up to the index `last` have said of each host. */
const described = {last: 0, hosts: new Map()};

function describeNewEvents() {
    if (!described.last) described.hosts.clear();
    for (const event of events.values()) {
        if (event.index <= described.last) continue;
        const known = described.hosts.get(event.host) || {addr: "", roles: [], ports: new Map()};
        described.last = event.index;
        event.said = describeEvent(event, known);
        event.text = joinWords([event.index, event.host, ...event.said || [], event.summary, event.kind]);
        if (event.host) described.hosts.set(event.host, known);
    }
}

/* Links the host, which either begins the sentence or follows an instance. */
function eventText(host, text) {
    if (host && text.includes(` on ${host}: `)) {
        const start = text.indexOf(` on ${host}: `) + " on ".length;
        return [prose(text.slice(0, start)), link("member", host), prose(text.slice(start + host.length))];
    }
    return host && text.startsWith(host) ? [link("member", host), prose(text.slice(host.length))] : [prose(text)];
}

/* Does the other event tell all of this one? An nginx comes and goes with its machine, and who uses a token is written twice. */
function isBeside(event, other) {
    const ip = member => ipOf(member.details?.addr || "");
    const isNginx = member => member.details?.roles.join() === "nginx";
    return (event.index > other.index && event.details?.records?.[0]?.scope === "tokens" && event.summary === other.summary)
        || (/^member_(joined|failed|stopped|left)$/.test(event.kind) && event.kind === other.kind && isNginx(event) && !isNginx(other) && ip(event) === ip(other));
}

let shownIndex = 0;

function showEvents() {
    describeNewEvents();
    showFreshness("events", sources.events);
    $("events-own").checked = view.internal;
    const all = [...events.values()].filter(event => view.internal || event.said)
        .filter((event, i, near) => view.internal || !near.slice(Math.max(0, i - 4), i + 5).some(other => isBeside(event, other)));
    const list = matching(all).reverse();
    $("events-count").textContent = formatShare(list, all);
    const before = shownIndex;
    fill($("timeline"), list.slice(0, countRows("events")), event => event.index, event => make("li", before && event.index > before ? {class: "new"} : {}), (row, event) => {
        const [state, text] = event.said || ["", event.summary];
        row.replaceChildren(make("time", {datetime: event.time, title: `event ${event.index}`}, formatTime(event.time)),
            state ? mark(state) : make("span"), make("span", {class: state ? "" : "soft"}, ...eventText(event.host, text)));
    });
    shownIndex = newestIndex;
    showMore("events", list.length);
    if (!list.length && sources.events.updatedAt) fill($("timeline"), [0], () => "", () => make("li", {class: "empty"}, "No matches"), () => {});
}

$("events-own").addEventListener("change", () => navigate({internal: $("events-own").checked}));
