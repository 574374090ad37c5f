/* Functions that create and update elements. */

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

const name = text => make("bdi", {}, text);
/* A message of the node, in which backticks enclose commands. */
const prose = text => make("bdi", {}, ...text.split(/`([^`]*)`/).map((part, i) => i % 2 ? make("code", {}, part) : part));

/* Replaces the content of an element if `parts` read differently. */
function setParts(element, ...parts) {
    fill(element, [parts.map(part => part.outerHTML ?? part).join("")], () => 0, () => make("span"), row => row.replaceChildren(...parts));
}

/* A list of terms with their values, without the empty values. */
const makeFacts = facts => make("dl", {}, ...Object.entries(facts).filter(([, value]) => value).map(([term, value]) =>
    make("div", {}, make("dt", {}, term), make("dd", {}, typeof value === "string" ? name(value) : value))));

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
