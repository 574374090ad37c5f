/* Functions that create and update elements, and that format values. */

/* ---- document ---- */

const $ = id => document.getElementById(id);

/* make("p", {class: "soft"}, "text", element): strings become text nodes, so nothing in them is markup. */
function make(tag, attributes = {}, ...children) {
    const element = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) {
        if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
        else element.setAttribute(name, value);
    }
    element.append(...children.filter(child => child !== null && child !== ""));
    return element;
}

/* Makes the children of `parent` those of `items`. The element of a key stays the same, and is filled again only when
 * what is shown of it changes: focus, selection and open parts survive. */
function fill(parent, items, keyOf, create, show) {
    const before = parent.rowsByKey || new Map();
    if (!parent.rowsByKey) parent.replaceChildren();
    const rows = new Map();
    for (const item of items) {
        const key = keyOf(item);
        const row = before.get(key) || create(item);
        const shown = JSON.stringify(item);
        if (row.shown !== shown) {
            row.shown = shown;
            show(row, item);
        }
        rows.set(key, row);
    }
    for (const [key, row] of before) if (!rows.has(key)) row.remove();
    let next = parent.firstChild;
    for (const row of rows.values()) {
        if (row === next) next = next.nextSibling;
        else parent.insertBefore(row, next);
    }
    parent.rowsByKey = rows;
}

/* State has a colour and a shape. Rings of points in a square from -1 to 1, filled even-odd, on the map and in lists. */
const hexagon = r => [0, 60, 120, 180, 240, 300].map(a => [r * Math.sin(a * Math.PI / 180), -r * Math.cos(a * Math.PI / 180)]);
const SHAPES = {
    ok: [hexagon(1)],
    rest: [hexagon(1), hexagon(.52)],
    doubt: [[[0, -1], [1, .8], [-1, .8]]],
    bad: [[[-.95, -.5], [-.5, -.95], [0, -.45], [.5, -.95], [.95, -.5], [.45, 0], [.95, .5], [.5, .95], [0, .45], [-.5, .95], [-.95, .5], [-.45, 0]]],
};
const WORST = ["bad", "doubt", "rest", "ok"];
const rank = state => WORST.indexOf(state);

function mark(state, title = "") {
    const space = "http://www.w3.org/2000/svg";
    const svg = document.createElementNS(space, "svg");
    const path = document.createElementNS(space, "path");
    path.setAttribute("d", SHAPES[state].map(ring => "M" + ring.map(p => p.map(n => n.toFixed(2)).join(" ")).join("L") + "Z").join(""));
    path.setAttribute("fill-rule", "evenodd");
    svg.setAttribute("viewBox", "-1 -1 2 2");
    svg.setAttribute("class", `mark ${state}`);
    if (title) {
        svg.setAttribute("role", "img");
        svg.setAttribute("aria-label", title);
    } else {
        svg.setAttribute("aria-hidden", "true");
    }
    svg.append(path);
    return svg;
}

const name = text => make("bdi", {}, text);
/* A message of the node, in which backticks enclose commands. */
const prose = text => make("bdi", {}, ...text.split(/`([^`]*)`/).map((part, i) => i % 2 ? make("code", {}, part) : part));
const shellWord = word => /^[\w=.:\/@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
const plain = parts => parts.map(part => part.textContent ?? part).join("");
const link = (kind, text) => make("a", {href: `#${kind}=${encodeURIComponent(text)}`}, name(text));
const sentence = words => words.join(", ").replace(/, ([^,]*)$/, " and $1");
const count = (n, one, many = one + "s") => `${n.toLocaleString("en")} ${n === 1 ? one : many}`;

/* By text, with numbers in it as numbers: web-2 before web-10. Keys are made once, as there may be 10,000. */
const sortKey = text => text.toLowerCase().replace(/\d+/g, digits => digits.padStart(9, "0"));

function sortedByKey(list, keyOf) {
    const keyed = list.map(one => [keyOf(one), one]);
    return keyed.sort((a, b) => a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0).map(one => one[1]);
}

const sorted = (list, textOf) => sortedByKey(list, one => sortKey(textOf(one)));

function addTo(map, key, value) {
    if (map.has(key)) map.get(key).push(value);
    else map.set(key, [value]);
}

/* Returns a function that schedules `task`. Calls that arrive before the task starts are merged. After each run, the task
 * pauses for pauseMs(duration of the run), so an expensive task runs rarely. The function returns the promise of the run. */
function paced(task, pauseMs) {
    let pause = Promise.resolve();
    let next = null;
    return () => {
        if (next) return next;
        let start;
        const run = next = pause.then(() => {
            next = null;
            start = performance.now();
            return task();
        });
        pause = run.catch(reportError).then(() => new Promise(resume => setTimeout(resume, pauseMs(performance.now() - start))));
        return run;
    };
}

/* At most a few names, as links; then how many more. */
function some(kind, names, most = 4) {
    const parts = names.slice(0, most).flatMap((text, i) => [i ? ", " : "", link(kind, text)]);
    return names.length > most ? [...parts, ` and ${(names.length - most).toLocaleString("en")} more`] : parts;
}

function ago(ms) {
    const s = Math.max(0, Math.round((Date.now() - ms) / 1000));
    return s < 60 ? `${s} s` : s < 3600 ? `${Math.floor(s / 60)} min` : s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
}

const clock = ms => new Date(ms).toLocaleTimeString("en-GB");
const ipOf = addr => addr.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");

/* ---- commands to copy ---- */

/* The clipboard's interface exists on https and localhost only. */
async function copy(text) {
    if (navigator.clipboard) return navigator.clipboard.writeText(text);
    const area = make("textarea", {readonly: ""});
    area.value = text;
    document.body.append(area);
    area.select();
    document.execCommand("copy");
    area.remove();
}

function command(text, host = "") {
    const button = make("button", {type: "button", "aria-label": `Copy ${text}`, onclick: async () => {
        await copy(text);
        button.textContent = "Copied";
        setTimeout(() => { button.textContent = "Copy"; }, 1500);
    }}, "Copy");
    return make("div", {class: "command"}, host && make("span", {class: "soft"}, "on ", name(host)), make("code", {}, text), button);
}
