/* Changes of the view: links, the browser's history and the keyboard. Each change goes through the URL. */

const PANELS = ["site", "member"];
const returnFocus = new Map(); // open panel -> the function that focuses what opened the panel
let target = null;             // {kind, text}: what to scroll to as soon as it is shown
let isTyping = false;          // the current history entry is a search that is being typed

/* Shows the view that the URL has now. */
function applyUrl() {
    const before = view;
    view = viewFromUrl(location.href);
    const opened = PANELS.filter(panel => view[panel] && view[panel] !== before[panel]);
    const closed = PANELS.filter(panel => before[panel] && !view[panel]);
    for (const panel of opened) {
        if (!$(panel).contains(document.activeElement)) returnFocus.set(panel, rememberFocus());
        target = {kind: panel};
    }
    if (view.find !== before.find) sources.lookup.read();
    if (view.site !== before.site) readSources("site", "checks");
    if (view.traffic.some(one => !before.traffic.includes(one))) sources.traffic.read();
    if (view.service.some(one => !before.service.includes(one))) readSources("instances", "checks");
    if (view.group !== before.group) sources.groups.read();
    show();
    closed.forEach(panel => returnFocus.get(panel)?.());
}

function navigate(changes, {replaces = false} = {}) {
    const url = urlFromView({...view, ...changes});
    if (url !== (location.hash || "#")) history[replaces ? "replaceState" : "pushState"](null, "", url === "#" ? location.pathname + location.search : url);
    isTyping = false;
    applyUrl();
}

/* For a URL that comes from the reader or from the history. */
function arrive() {
    const service = viewFromUrl(location.href).service.find(one => !isExpanded(one));
    target = service ? {kind: "service", text: service} : null;
    isTyping = false;
    applyUrl();
}

function revealTarget() {
    if (!target) return;
    const element = target.kind !== "service" ? $(target.kind)
        : $("services-list").rowsByKey?.get(target.text.toLowerCase())?.querySelector("summary");
    if (!element?.checkVisibility()) return;
    element.focus({preventScroll: true});
    element.scrollIntoView({block: target.kind === "service" ? "center" : "nearest"});
    target = null;
}

/* Opens a site, machine or service within the current view. A search starts a new view. */
function openTarget(kind, text) {
    if (kind === "find") {
        navigate({...EMPTY_VIEW, find: text});
        scrollTo({top: 0});
        return;
    }
    target = {kind, text};
    navigate(kind !== "service" ? {[kind]: text} : isExpanded(text) ? {} : {service: [...view.service, text]});
}

/* `kind` is a key of the view. In a new tab, the link opens only its target. */
function link(kind, text, label = name(text)) {
    return make("a", {href: urlFromView({[kind]: text}), onclick: event => {
        if (event.ctrlKey || event.metaKey || event.shiftKey) return;
        event.preventDefault();
        openTarget(kind, text);
    }}, label);
}

/* Names what the URL asks for but the page lacks. The panels report their own names. */
function showUnknownNames() {
    const services = sources.services.updatedAt && sources.summary.updatedAt ? [...new Set([...view.service, ...view.traffic])] : [];
    const notes = [...view.unknown.map(key => `The URL has the unknown key “${key}”.`),
        ...services.filter(service => !findService(service)).map(service => `Service “${service}” not found.`),
        ...view.group && !Object.hasOwn(GROUPS, view.group) ? [`Machines cannot be grouped by “${view.group}”.`] : []];
    $("unknown").hidden = !notes.length;
    setParts($("unknown"), name(notes.join(" ")));
}

addEventListener("popstate", arrive);

/* The keys of one search share one history entry. */
$("find").addEventListener("input", () => {
    navigate({find: $("find").value, more: []}, {replaces: isTyping});
    isTyping = true;
});
$("find").addEventListener("change", () => { isTyping = false; });
$("find").form.addEventListener("submit", event => event.preventDefault());

addEventListener("keydown", event => {
    if (event.key === "/" && !/^(INPUT|TEXTAREA)$/.test(document.activeElement.tagName)) {
        event.preventDefault();
        $("find").select();
    } else if (event.key === "Escape" && document.activeElement === $("find")) {
        event.preventDefault();
        navigate({find: ""});
        $("find").blur();
    } else if (event.key === "Escape") {
        const panel = PANELS.find(one => $(one).contains(document.activeElement)) ?? PANELS.find(one => view[one]);
        if (panel) navigate({[panel]: ""});
    }
});
