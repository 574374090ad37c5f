/* Rows on demand: the button below a list shows further rows. */

const FIRST_ROWS = {problems: 6, traffic: 5, services: ROWS, events: EVENT_ROWS, sites: TABLE_ROWS, vips: TABLE_ROWS};
const MORE_ROWS = 5 * ROWS;

const countRows = list => FIRST_ROWS[list] + MORE_ROWS * view.more.filter(one => one === list).length;

function showMore(list, total) {
    const left = total - countRows(list);
    $(`${list}-more`).hidden = left <= 0;
    $(`${list}-more`).textContent = left > MORE_ROWS ? `Show ${MORE_ROWS} more of ${formatCount(left)}` : `Show ${left} more`;
}

const findRows = list => $({problems: "problems", events: "timeline"}[list] ?? `${list}-list`).children;

/* The button disappears with the last rows, so the first new row takes over the focus. */
function revealRows(list) {
    const before = new Set(findRows(list));
    navigate({more: [...view.more, list]}, {replaces: true});
    const row = [...findRows(list)].find(one => !before.has(one));
    if (!row || !$(`${list}-more`).hidden) return;
    const control = row.querySelector(FOCUSABLE);
    if (!control) row.tabIndex = -1;
    (control ?? row).focus();
}

for (const list of Object.keys(FIRST_ROWS)) $(`${list}-more`).addEventListener("click", () => revealRows(list));

/* Shows the rows of a table that match the search. A table without such rows is hidden. The rows in `best` match in any case,
 * and come first. */
function showTable(list, rows, {keyOf, textOf, makeCells, note = "", best = []}) {
    const found = [...new Set([...best, ...matching(rows, textOf)])];
    $(list).hidden = found.length === 0;
    showFreshness(list, sources[list]);
    $(`${list}-count`).textContent = formatShare(found, rows) + note;
    fill($(`${list}-list`), found.slice(0, countRows(list)), keyOf, () => make("tr"), (row, one) => row.replaceChildren(...makeCells(one)));
    showMore(list, found.length);
}
