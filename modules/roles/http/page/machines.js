/* The map of machines. */

const GROUPS = {
    role: member => member.roles.join(" + ") || "no role",
    network: member => member.addr.startsWith("[") ? member.addr.slice(1).split(":").slice(0, 4).join(":") + "::/64" : member.addr.replace(/\.\d+:\d+$/, ".0/24") || "unknown",
    service: member => sources.groups.value?.labels.get(member.name) || member.gone?.services.join(" + ") || (sources.groups.value ? "none" : "loading"),
};
let grouping = "role";
let cells = [];      // {member, x, y, right}: centres, in order, and where each cell ends with its name
let cellSize = 12;
let active = -1;     // the cell that has the ring

$("groups").append(make("span", {class: "soft"}, "by"));
for (const group of Object.keys(GROUPS)) {
    $("groups").append(make("label", {}, make("input", {type: "radio", name: "group", value: group, onchange: () => navigate({group: group === "role" ? "" : group})}), group));
}

/* Returns {version, labels} while the machines are grouped by service, and otherwise null. `labels` maps hosts to their groups. */
async function readServiceGroups() {
    const [version, loaded] = [catalog.version, sources.groups.value];
    if (view.group !== "service") return null;
    if (loaded?.version === version) return loaded;
    const labels = new Map();
    for (const [services, hosts] of Object.entries((await get("ui/hosts")).groups)) {
        const label = [...new Set(services.split(" "))].sort().join(" + ");
        hosts.forEach(host => labels.set(host, label));
    }
    return {version, labels};
}

/* Blocks of one group each, on shelves from left to right: {blocks, height}. */
function arrange(groups, width, pitch, named, measure) {
    const blocks = [];
    const head = 20;
    const gap = named ? 18 : 14;
    let x = 0, y = 0, shelf = 0;
    for (const [label, members] of groups) {
        const cellWidth = named ? named : pitch;
        const row = named ? 23 : pitch * .87;
        const most = Math.max(1, Math.floor((width - (named ? 0 : pitch / 2)) / cellWidth));
        const columns = Math.min(most, named ? members.length : Math.max(Math.ceil(Math.sqrt(members.length * 1.7)), Math.ceil(Math.min(measure(label), width) / pitch)));
        const least = Math.min(measure(label), width);
        const size = named ? Math.max(columns, Math.ceil(least / named)) * named : Math.max(columns * cellWidth + pitch / 2, least);
        if (x > 0 && x + size > width) {
            x = 0;
            y += shelf + gap;
            shelf = 0;
        }
        blocks.push({label, members, x, y, columns, cellWidth, row, head});
        shelf = Math.max(shelf, head + Math.ceil(members.length / columns) * row + (named ? 0 : pitch * .13));
        x += size + (named ? 0 : gap + 6);
    }
    return {blocks, height: Math.ceil(y + shelf) + 4};
}

/* Returns [label, members] for the largest groups, and one more group with the remaining members. */
function groupMembers() {
    const groups = new Map();
    for (const member of cluster.members) addTo(groups, GROUPS[grouping](member), member);
    if (groups.size <= GROUPS_MAX || cluster.members.length <= NAMED_MAX) return [...groups];
    const bySize = [...groups].sort((a, b) => b[1].length - a[1].length);
    const rest = bySize.slice(GROUPS_MAX - 1);
    return [...bySize.slice(0, GROUPS_MAX - 1), [`${formatCount(rest.length)} other groups:`, rest.flatMap(([, members]) => members)]];
}

/* Returns a canvas with `columns` copies of a shape in a row. `radius` and `slotWidth` are in device pixels.
 *
 * The map copies adjacent cells of the same appearance from such a strip in one call. With 10,000 machines, one call for
 * each cell takes 0.1 s, and one path of all shapes takes seconds to fill. */
function makeStrip(shape, colour, radius, slotWidth, columns) {
    const edgeOf = slot => Math.round(slot * slotWidth);
    const canvas = make("canvas", {width: edgeOf(columns), height: Math.ceil(radius + 1) * 2});
    const centre = Math.floor(slotWidth) / 2;
    const pen = canvas.getContext("2d");
    pen.fillStyle = colour;
    for (let slot = 0; slot < columns; slot++) {
        pen.beginPath();
        for (const ring of shape) {
            ring.forEach(([x, y], i) => pen[i ? "lineTo" : "moveTo"](edgeOf(slot) + centre + x * radius, canvas.height / 2 + y * radius));
            pen.closePath();
        }
        pen.fill("evenodd");
    }
    return {canvas, slotWidth, edgeOf};
}

/* Copies `length` shapes of a strip, starting at `slot`. The first shape is centered at (x, y), in CSS pixels. The copy is
 * aligned with device pixels, and the position of a cell does not depend on where its run starts. */
function drawRun(pen, {canvas, slotWidth, edgeOf}, {opacity, x, y, slot, length}, scale) {
    const stripLeft = Math.round(x * scale - (slot + .5) * slotWidth);
    const top = Math.round(y * scale - canvas.height / 2);
    const start = edgeOf(slot);
    const width = edgeOf(slot + length) - start;
    pen.globalAlpha = opacity;
    pen.drawImage(canvas, start, 0, width, canvas.height, (stripLeft + start) / scale, top / scale, width / scale, canvas.height / scale);
}

let drawn = {};
let drawnWidth = 0; // the height follows from the drawing

/* Draws the map only if something that it shows has changed. */
function updateMap() {
    showFreshness("members", sources.members);
    grouping = Object.hasOwn(GROUPS, view.group) ? view.group : "role";
    $("groups").querySelector(`[value=${grouping}]`).checked = true;
    if (!sources.members.updatedAt && !cluster.members.length) return;
    const {version, found} = sources.search.value;
    const signature = [asked, related, grouping, sources.members.isCurrent, asked.length ? [version, ...found.keys()] : "", sources.groups.value?.version].join();
    if (drawn.members !== cluster.members || drawn.signature !== signature) showMap();
    drawn = {members: cluster.members, signature};
}

function showMap() {
    const canvas = $("map").firstElementChild;
    const width = drawnWidth = $("map").clientWidth;
    const pen = canvas.getContext("2d");
    const style = getComputedStyle($("map"));
    const colour = key => style.getPropertyValue(`--${key}`).trim();
    const font = `13px ${colour("text")}`;
    pen.font = font;
    const measure = text => pen.measureText(text).width + 4;
    const ordered = sorted(groupMembers(), ([label, members]) => grouping === "network" ? label : `${label.includes("control") ? 0 : members.length} ${label}`);
    const title = member => member.name + (member.words.includes("leader") ? " · leader" : "");
    const named = cluster.members.length <= NAMED_MAX ? Math.min(width, Math.ceil(Math.max(0, ...cluster.members.map(one => measure(title(one)))) + 30)) : 0;
    const limit = Math.max(380, Math.min(620, innerHeight * .68));
    let pitch = 18;
    let plan = arrange(ordered, width, pitch, named, measure);
    while (!named && plan.height > limit && pitch > 6) plan = arrange(ordered, width, pitch -= .5, named, measure);

    const scale = devicePixelRatio || 1;
    canvas.width = width * scale;
    canvas.height = plan.height * scale;
    canvas.style.height = `${plan.height}px`;
    pen.scale(scale, scale);
    pen.font = font;
    pen.textBaseline = "middle";
    cellSize = named ? 14 : pitch;
    cells = [];
    const listed = matchingMachines();
    const found = new Set(asked.length ? listed : []);
    /* Among thousands the few that are not well are larger, and drawn last; the others are pale. */
    const isProminent = state => state === "bad" || state === "doubt";
    const radiusOf = state => named ? 6 : isProminent(state) ? Math.max(5.5, pitch * .5) : pitch * .5 - (pitch > 9 ? .8 : .35);
    const opacityOf = member => {
        if (asked.length) return found.has(member) ? 1 : .15;
        return named || member.mark !== "ok" ? 1 : .6;
    };
    const sharesStrip = state => !named && !isProminent(state);
    const strips = Object.fromEntries(WORST.map(state => {
        const columns = sharesStrip(state) ? Math.max(1, ...plan.blocks.map(block => block.columns)) : 1;
        const slotWidth = sharesStrip(state) ? pitch : 2 * radiusOf(state) + 2;
        return [state, makeStrip(SHAPES[state], colour(state), radiusOf(state) * scale, slotWidth * scale, columns)];
    }));
    const [ink, soft] = [colour("ink"), colour("soft")];
    const runs = [];
    for (const block of plan.blocks) {
        pen.fillStyle = soft;
        pen.fillText(`${block.label} ${named ? "" : formatCount(block.members.length)}`.trim(), block.x, block.y + 8, width);
        block.members.forEach((member, i) => {
            const column = i % block.columns;
            const row = Math.floor(i / block.columns);
            const x = block.x + column * block.cellWidth + (named ? 7 : pitch / 2 + (row % 2) * pitch / 2);
            const y = block.y + block.head + (row + .5) * block.row + (named ? 0 : pitch * .065);
            cells.push({member, x, y, right: x + (named ? named - 7 : pitch / 2)});
            const state = member.mark;
            const opacity = opacityOf(member);
            const slot = sharesStrip(state) ? column : 0;
            const run = runs.at(-1);
            if (slot > 0 && run.state === state && run.opacity === opacity) run.length++;
            else runs.push({state, opacity, x, y, slot, length: 1});
        });
    }
    for (const run of runs.filter(one => !isProminent(one.state))) drawRun(pen, strips[run.state], run, scale);
    for (const run of runs.filter(one => isProminent(one.state))) drawRun(pen, strips[run.state], run, scale);
    for (const {member, x, y} of named ? cells : []) {
        pen.globalAlpha = opacityOf(member);
        pen.fillStyle = member.mark === "ok" ? ink : colour(member.mark);
        pen.fillText(title(member), x + 13, y + 1, named - 20);
    }
    $("members-count").textContent = formatShare(listed, cluster.members);
    const names = {ok: "alive", rest: "stopped or restarting", doubt: "degraded", bad: "failed"};
    fill($("legend"), ["ok", "rest", "doubt", "bad"].map(state => ({state, n: cluster.members.filter(one => one.mark === state).length})).filter(one => one.n || one.state === "ok"),
        one => one.state, () => make("li"), (row, one) => row.replaceChildren(mark(one.state), `${formatCount(one.n)} ${names[one.state]}`));
    point(Math.min(active, cells.length - 1), false);
}

/* Puts the ring and the words at a cell. They are the selected option of the list box that a screen reader sees. */
function point(index, visible = true) {
    active = index;
    const cell = cells[index];
    $("ring").hidden = !cell || !visible;
    $("cell").classList.toggle("away", !cell || !visible);
    $("cell").setAttribute("aria-setsize", cells.length);
    $("cell").setAttribute("aria-posinset", Math.max(1, index + 1));
    if (!cell) {
        $("map").removeAttribute("aria-activedescendant");
        $("cell").textContent = "No machine";
        return;
    }
    const {member, x, y} = cell;
    const ill = unwellOn(member.name).slice(0, MARKS).map(one => `${one.service}: ${one.reason}`);
    $("cell").textContent = [member.name, member.addr, member.roles.join(" + "), member.words.join(", "), ...ill].join(" · ");
    $("map").setAttribute("aria-activedescendant", "cell");
    const size = cellSize + 6;
    Object.assign($("ring").style, {left: `${x - size / 2}px`, top: `${y - size / 2}px`, width: `${size}px`, height: `${size}px`});
    const left = Math.max(0, Math.min(x - 20, $("map").clientWidth - $("cell").offsetWidth));
    Object.assign($("cell").style, {left: `${left}px`, top: `${y + size / 2 + 6}px`});
}

function cellAt(event) {
    const box = $("map").getBoundingClientRect();
    const x = event.clientX - box.left, y = event.clientY - box.top;
    return cells.findIndex(cell => Math.abs(cell.y - y) <= cellSize * .6 && x >= cell.x - cellSize * .6 && x <= cell.right);
}

/* Up and down go to the nearest cell of the nearest row. */
function moved(key) {
    const from = cells[active];
    if (!from || key === "Home") return 0;
    if (key === "End") return cells.length - 1;
    if (key === "ArrowLeft") return Math.max(0, active - 1);
    if (key === "ArrowRight") return Math.min(cells.length - 1, active + 1);
    const sign = key === "ArrowUp" ? -1 : 1;
    let best = active, least = Infinity;
    cells.forEach((cell, i) => {
        const down = (cell.y - from.y) * sign;
        const cost = down * 4 + Math.abs(cell.x - from.x);
        if (down > 1 && cost < least) [best, least] = [i, cost];
    });
    return best;
}

$("map").addEventListener("pointermove", event => point(cellAt(event)));
$("map").addEventListener("pointerleave", () => point(active, document.activeElement === $("map")));
$("map").addEventListener("focus", () => { if ($("map").matches(":focus-visible")) point(Math.max(0, active)); });
$("map").addEventListener("blur", () => point(active, false));
$("map").addEventListener("click", event => { const cell = cells[cellAt(event)]; if (cell) openTarget("member", cell.member.name); });
$("map").addEventListener("keydown", event => {
    if (/^(Arrow|Home|End)/.test(event.key)) {
        event.preventDefault();
        point(moved(event.key));
        $("cell").scrollIntoView({block: "nearest"});
    } else if (event.key === "Enter" && cells[active]) {
        openTarget("member", cells[active].member.name);
    }
});
new ResizeObserver(() => { if (drawn.members && $("map").clientWidth !== drawnWidth) showMap(); }).observe($("map"));
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => showMap());
