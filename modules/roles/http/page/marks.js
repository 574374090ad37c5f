/* The marks that show a state. The node decides each state, as a severity. */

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

const STATES = new Map([["ok", "ok"], ["info", "rest"], ["warning", "doubt"], ["critical", "bad"]]);
/* A severity that this page does not know is never green. */
const stateOf = severity => STATES.get(severity) ?? "doubt";
const worstOf = (...states) => WORST.find(state => states.includes(state));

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

const markedText = (state, text) => [mark(state), make("span", {class: state === "ok" ? "" : state}, text)];
