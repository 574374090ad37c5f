/* Navigation by URL fragment and keyboard, and the start of the page. */

/* ---- places: #find=TEXT, #service=NAME, #member=NAME ---- */

const place = () => new URLSearchParams(location.hash.slice(1).replace(/\+/g, "%2B"));

function go(kind, value) {
    location.hash = kind ? `${kind}=${encodeURIComponent(value)}` : "";
}

let arrived = "";

/* Opens what the address names, once for each address: later changes leave the reader where he is. */
function arrive() {
    if (!loaded || arrived === location.hash) return;
    const searched = arrived.startsWith("#find=");
    arrived = location.hash;
    const where = place();
    if (searched && !arrived) {
        $("find").value = "";
        show();
    }
    if (where.has("find") && $("find").value !== where.get("find")) {
        $("find").value = where.get("find");
        show();
        scrollTo({top: 0});
    }
    const service = where.get("service");
    if (service !== null) {
        if (matching(view.services, serviceText).every(one => one.name !== service)) $("find").value = "";
        show();
        const details = [...document.querySelectorAll("details")].find(one => one.dataset.service === service);
        if (details) {
            details.open = true;
            details.firstChild.focus({preventScroll: true});
            details.scrollIntoView({block: "center"});
        }
    }
    showMember();
    if (where.has("member")) $("member").scrollIntoView({block: "nearest"});
}

addEventListener("hashchange", () => { arrive(); showMember(); });

$("find").addEventListener("input", () => {
    arrived = wanted() ? `#find=${encodeURIComponent(wanted())}` : "";
    history.replaceState(null, "", arrived || location.pathname + location.search);
    Object.assign(shownRows, FIRST_ROWS);
    show();
});
$("find").form.addEventListener("submit", event => event.preventDefault());
addEventListener("keydown", event => {
    if (event.key === "/" && !/^(INPUT|TEXTAREA)$/.test(document.activeElement.tagName)) {
        event.preventDefault();
        $("find").select();
    } else if (event.key === "Escape" && document.activeElement === $("find")) {
        $("find").value = "";
        $("find").dispatchEvent(new Event("input"));
        $("find").blur();
    } else if (event.key === "Escape" && !$("member").hidden) {
        go("", "");
    }
});

/* ---- all of it ---- */

function show() {
    readSearch();
    $("lists").hidden = !loaded; // empty lists would say that the cluster has nothing
    showLink();
    showProposal();
    showVerdict();
    showWhy();
    showTraffic();
    showTables();
    showServices();
    updateMap();
    showMember();
    showEvents();
    arrive();
}

refresh();
