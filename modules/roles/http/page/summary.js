/* The connection state, the headline, the problems and the facts about the cluster, from GET /ui/summary. */

function showLink() {
    const {error, updatedAt, isOutdated} = sources.status;
    const [state, text] = needsToken() ? ["rest", "waiting for a token"] : error || isOutdated ? ["bad", "disconnected, retrying"]
        : !updatedAt ? ["rest", "connecting"] : live ? ["ok", "live"] : ["rest", "refreshing every 2 s"];
    fill($("link"), [{text, state}], () => 0, () => make("span", {class: "command"}), row => row.replaceChildren(mark(state), text));
}

/* ---- problems ---- */

const LIST_NAMES = {summary: "state of the cluster", services: "services", members: "machines", sites: "sites", zones: "zones", datasets: "datasets",
    vips: "virtual IPs", events: "events", instances: "instances", machine: "instances of the machine", search: "search results", groups: "groups of machines"};

/* The requests of this page that fail, in the form of the cluster's problems. */
function listFailedRequests() {
    const {error, value: status} = sources.status;
    if (needsToken()) return status ? [{kind: "token", severity: "warning", title: "The token is no longer valid", detail: error.message}] : [];
    if (error) return [{kind: "unreachable", severity: "critical", title: "The node is unreachable", detail: error.message, command: "hivemind doctor", node: status?.details.name}];
    return Object.entries(LIST_NAMES).filter(([list]) => sources[list].error)
        .map(([list, label]) => ({kind: `request ${list}`, severity: "warning", title: `Cannot load the ${label}`, detail: sources[list].error.message}));
}

const findProblemTarget = kind => ({service: "service", node: "member", site: "site"})[kind.split("_")[0]];

/* The detail of some problems lists the unhealthy instances. If the results of their checks are known, `faults` replaces that detail. */
function addCheckResults(problem) {
    const isDown = problem.kind === "service_down" && ["unhealthy", "waiting"].includes(problem.cause);
    const unwell = (isDown || problem.kind === "service_degraded") && findService(problem.subject)?.unwell || [];
    const failing = unwell.filter(one => one.state === "bad" || (isDown && one.status.failsCheck));
    if (!failing.some(one => one.checkResult)) return problem;
    const faults = failing.slice(0, FAULTS_MAX)
        .map(({host, port, status, checkResult}) => ({host, text: `, port ${port}: ${status.reason}${checkResult && ` (${checkResult})`}`}));
    return {...problem, faults, omitted: failing.length - faults.length};
}

const addPause = problem => ["service_paused", "pause_overdue"].includes(problem.kind) ? {...problem, pause: findPause(problem.subject)} : problem;

function makeProblemDetails({detail, faults, omitted, pause}) {
    if (!faults) return [make("div", {class: "soft"}, prose(formatTimesIn(detail))), ...makePauseNotes(pause)];
    return [...faults.map(({host, text}) => make("div", {class: "soft"}, link("member", host), prose(text))), makeRemark(omitted ? `and ${formatCount(omitted)} more` : "")];
}

const problemText = ({title, detail, faults = [], pause}) => joinWords([title, detail, ...faults.map(({host, text}) => host + text), ...describePause(pause)]);

/* The title links to its subject. The subject of a site's problem can end with a path. */
function makeProblemTitle({kind, title, subject}) {
    const targetKind = findProblemTarget(kind);
    const at = targetKind && subject ? title.indexOf(` ${subject}`) + 1 : 0;
    if (!at) return [prose(formatTimesIn(title))];
    return [prose(title.slice(0, at)), link(targetKind, targetKind === "site" ? subject.split("/")[0] : subject, name(subject)), prose(title.slice(at + subject.length))];
}

/* A search does not hide the problems that explain the headline. */
function showProblems(problems) {
    const all = problems.map(addCheckResults).map(addPause);
    const found = asked.length ? [...new Set([...all.filter(one => one.in_headline), ...matching(all, problemText)])] : all;
    showMore("problems", found.length);
    $("problems").hidden = found.length === 0;
    fill($("problems"), found.slice(0, countRows("problems")), one => `${one.kind} ${one.subject} ${one.title}`, () => make("li"), (row, one) => row.replaceChildren(
        mark(stateOf(one.severity), one.severity),
        make("div", {}, make("b", {}, ...makeProblemTitle(one)), ...makeProblemDetails(one)),
        ...one.command ? [command(one.command, one.node)] : []));
}

/* ---- the headline ---- */

/* The node's headline, unless the page lacks current data. */
function chooseHeadline(failures) {
    const {status, summary} = sources;
    const outdated = [summary, status].find(source => source.isOutdated);
    if (outdated) return {state: status.error && !needsToken() ? "bad" : "doubt", text: `The data has been outdated since ${formatTime(outdated.updatedAt)}`, isOutdated: true};
    if (needsToken()) return {state: "doubt", text: "Authentication required"};
    if (failures.length && (!summary.value || summary.value.severity === "ok")) return {state: stateOf(failures[0].severity), text: failures[0].title};
    return summary.value ? {state: stateOf(summary.value.severity), text: formatTimesIn(summary.value.headline)} : {state: "rest", text: "Loading cluster status"};
}

/* The header stays on the screen when the headline does not. */
function showHeaderState({state, text}) {
    if ($("state").title === text && $("state").firstChild?.classList.contains(state)) return;
    $("state").title = text;
    $("state").replaceChildren(...markedText(state, text));
}

$("state").addEventListener("click", event => {
    event.preventDefault();
    $("verdict").scrollIntoView();
});

const ICON_COLORS = {bad: "%23d93a2f", doubt: "%23e09a1a", rest: "%237b8794", ok: "%232b7a61"};

function showTab({state, isOutdated}, problems) {
    const node = sources.status.value?.details.name;
    const badge = isOutdated ? "outdated" : problems.filter(one => one.severity !== "info").length;
    document.title = `${badge ? `(${badge}) ` : ""}Hivemind${node ? ` · ${node}` : ""}`;
    const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='-1 -1 2 2'><path fill='${ICON_COLORS[state]}' d='M0-1 .87-.5V.5L0 1-.87.5V-.5Z'/></svg>`;
    if ($("icon").getAttribute("href") !== icon) $("icon").setAttribute("href", icon);
}

/* ---- facts ---- */

function describeQuorum({voters, reachable, tolerated_failures: tolerated}) {
    return `${reachable} of ${count(voters, "voter")}, ${tolerated === null ? "lost" : `tolerates ${count(tolerated, reachable < voters ? "more failure" : "failure")}`}`;
}

function showFacts() {
    const details = sources.status.value?.details;
    const {isCurrent, value: summary} = sources.summary;
    const quorum = isCurrent && summary.quorum;
    const facts = details && {
        Quorum: quorum ? describeQuorum(quorum) : "unknown",
        Leader: quorum ? quorum.leader || "none" : "",
        Release: details.release + (summary?.problems.some(one => one.kind === "older_release") ? " (some nodes run an older release)" : ""),
        Zones: sources.zones.value.map(one => one.zone).join(", "),
        Datasets: sources.datasets.value.map(one => one.dataset).join(", "),
        "Connected to": details.name,
    };
    fill($("facts"), facts ? [facts] : [], () => 0, () => make("div"), row => row.replaceChildren(makeFacts(facts)));
}

function showSummary() {
    const failures = listFailedRequests();
    const problems = [...failures.map(one => ({...one, in_headline: true})), ...sources.summary.value?.problems ?? []];
    const headline = chooseHeadline(failures);
    if ($("verdict").textContent !== headline.text) $("verdict").textContent = headline.text;
    showHeaderState(headline);
    showTab(headline, problems);
    showProblems(problems);
    showFacts();
}
