/* The connection state, the headline, the problems and the facts about the cluster. */

function showLink() {
    const text = needsToken() ? "waiting for a token" : unreachable && reached ? `disconnected for ${ago(reached)}, retrying` : unreachable ? "disconnected, retrying"
        : live ? "live" : loaded ? "refreshing every 2 s" : "connecting";
    const state = needsToken() ? "rest" : unreachable ? "bad" : live ? "ok" : "rest";
    fill($("link"), [{text, state}], () => 0, () => make("span", {class: "command"}), row => row.replaceChildren(mark(state), text));
}

/* What is down, in a few words: the services, else the first problem; the list below it has the reasons. */
function headline(bad, doubts) {
    const subjects = kind => view.problems.filter(one => one.kind === kind).map(one => one.subject);
    const down = subjects("service_down");
    const dead = subjects("node_failed");
    const [first] = view.problems;
    if (!loaded) return needsToken() ? "Authentication required" : unreachable ? "The node is unreachable" : "Loading cluster status";
    if (bad && first.kind === "no_quorum") return plain(first.title);
    if (down.length) return down.length < 4 ? `${sentence(down)} ${down.length === 1 ? "is" : "are"} down` : `${down.every(Boolean) ? down.length : "Many"} services are down`;
    if (bad) return plain(first.title);
    const failing = view.problems.filter(one => one.kind === "service_errors");
    if (failing.length === 1) return plain(failing[0].title);
    if (failing.length) return `${failing.length < 4 ? sentence(subjects("service_errors")) : "Several services"} return errors`;
    const partial = view.problems.find(one => one.kind === "site_unavailable" || one.kind === "route_broken");
    if (partial) return plain(partial.title);
    const unavailable = view.services.filter(one => one.isUnavailable && one.instances.length);
    if (unavailable.length) {
        const subject = unavailable.length === 1 ? `${unavailable[0].name} is` : `${unavailable.length} services are`;
        return `${subject} ${unavailable.every(one => one.state === "rest") ? "drained" : "unavailable"}`;
    }
    if (doubts) return `${view.services.length ? "All services are available" : "The cluster is available"}; ${doubts === 1 && dead.length === 1 ? `${dead[0]} is down` : `${count(doubts, "warning")}`}`;
    const machines = count(view.members.filter(one => !one.gone).length, "machine");
    return `Healthy: ${view.services.length ? `${count(view.services.length, "service")} on ${machines}` : `${machines}, no services yet`}`;
}

function showVerdict() {
    const bad = view.problems.filter(one => one.state === "bad").length;
    const doubts = view.problems.filter(one => one.state === "doubt").length;
    const text = headline(bad, doubts);
    const state = bad || (unreachable && !loaded && !needsToken()) ? "bad" : doubts || needsToken() ? "doubt" : "ok";
    if ($("verdict").textContent !== text) $("verdict").textContent = text;
    document.title = (bad + doubts ? `(${bad + doubts}) ` : "") + "Hivemind" + (data.status?.details.name ? ` · ${data.status.details.name}` : "");
    const colour = {bad: "%23d93a2f", doubt: "%23e09a1a", ok: "%232b7a61"}[state];
    const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='-1 -1 2 2'><path fill='${colour}' d='M0-1 .87-.5V.5L0 1-.87.5V-.5Z'/></svg>`;
    const rel = document.querySelector("link[rel=icon]");
    if (rel.getAttribute("href") !== icon) rel.setAttribute("href", icon);
    const shown = unreachable && loaded ? [{key: "unreachable", detail: [`The data below was last updated at ${clock(reached)}. `, prose(unreachable.message)],
        ...(needsToken() ? {state: "doubt", title: ["The token is no longer valid"]}
            : {state: "bad", title: ["The node is unreachable"], run: "hivemind doctor", on: data.status.details.name})}, ...view.problems] : view.problems;
    const items = matching(shown.map(one => ({...one, title: plain(one.title), detail: plain(one.detail)})).map(one => ({...one, text: `${one.title} ${one.detail}`.toLowerCase()})));
    showMore("problems", items.length);
    $("problems").hidden = items.length === 0;
    const parts = new Map(shown.map(one => [one.key, one]));
    fill($("problems"), items.slice(0, shownRows.problems), one => one.key, () => make("li"), (row, {key}) => {
        const one = parts.get(key);
        row.replaceChildren(mark(one.state, {bad: "down", doubt: "warning", rest: "note"}[one.state]), make("div", {}, make("b", {}, ...one.title), make("div", {class: "soft"}, ...one.detail)),
            ...(one.run ? [command(one.run, one.on)] : []));
    });
    showFacts();
}

function showFacts() {
    const {status} = data;
    if (!status) return;
    const all = voters();
    const reachable = all.filter(one => !/unreachable|suspect/.test(one.state)).length;
    const spare = reachable - Math.floor(all.length / 2) - 1;
    const leader = all.find(one => /leader/.test(one.state))?.name;
    const facts = {
        Quorum: all.length ? `${reachable} of ${count(all.length, "voter")}, ${spare < 0 ? "lost" : `tolerates ${count(spare, reachable < all.length ? "more failure" : "failure")}`}` : "",
        Leader: leader || (all.length ? "none" : ""),
        Release: status.details.release + (status.details["control.older"] ? " (some nodes run an older release)" : ""),
        Zones: data.zones.map(one => one.zone).join(", "),
        Datasets: data.datasets.map(one => one.dataset).join(", "),
        "Connected to": status.details.name,
    };
    fill($("facts"), Object.entries(facts).filter(one => one[1]), one => one[0], ([term]) => make("div", {}, make("dt", {}, term), make("dd")),
        (row, [, value]) => { row.lastChild.replaceChildren(name(value)); });
}
