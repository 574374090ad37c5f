/* The view is everything that the reader has chosen. The fragment of the URL holds all of it, as in #find=shop&service=web. */

const EMPTY_VIEW = Object.freeze({
    find: "",        // the text in the search field
    site: "",        // the open panel of a site
    member: "",      // the open panel of a machine
    service: [],     // the expanded services
    traffic: [],     // the expanded rows of the traffic
    more: [],        // a list's name for each time that further rows were requested
    group: "",       // how the machines are grouped; empty: by role
    internal: false, // the timeline has the internal events
});

/* `unknown` has the keys of the fragment that mean nothing. A plus sign stands for itself. */
function viewFromUrl(url) {
    const parameters = new URLSearchParams(new URL(url).hash.slice(1).replaceAll("+", "%2B"));
    const readValue = (key, empty) => Array.isArray(empty) ? parameters.getAll(key) : empty === false ? parameters.has(key) : parameters.get(key) ?? "";
    return {...Object.fromEntries(Object.entries(EMPTY_VIEW).map(([key, empty]) => [key, readValue(key, empty)])),
        unknown: [...new Set(parameters.keys())].filter(key => !Object.hasOwn(EMPTY_VIEW, key))};
}

/* Returns a relative URL. A missing key has its empty value. */
function urlFromView(chosen) {
    const parameters = Object.keys(EMPTY_VIEW).flatMap(key =>
        [chosen[key]].flat().filter(Boolean).map(value => value === true ? key : `${key}=${encodeURIComponent(value.toWellFormed())}`));
    return `#${parameters.join("&")}`;
}

let view = {...EMPTY_VIEW, unknown: []};

const isExpanded = service => view.service.some(one => one.toLowerCase() === service.toLowerCase());

/* Returns a list of the view with `text` added or removed. */
function toggled(list, text) {
    const others = list.filter(one => one.toLowerCase() !== text.toLowerCase());
    return others.length < list.length ? others : [...list, text];
}
