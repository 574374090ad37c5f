/* The traffic of the last minute for each service, its versions and its instances. */

const TRAFFIC_HISTORY_MS = 15 * 60000;
const HIGH_ERROR_RATIO = .05;

/* `least` is the lowest top of a chart, so that noise does not look like an incident. */
const FIGURES = [
    {key: "requests_per_second", label: "Requests", factor: 1, unit: "/s", least: 1},
    {key: "error_ratio", label: "Errors", factor: 100, unit: "%", least: .1},
    {key: "mean_response_ms", label: "Mean time", factor: 1, unit: " ms", least: 10},
];
const NGINX_STATES = {starting: "is starting", unreachable: "is unreachable", failed: "has failed or was stopped"};

const traffic = {
    report: null,        // the last response of GET /traffic; null: the request failed, or was not sent
    error: "",
    samples: [],         // {time, isComplete, services}, oldest first
    details: new Map(),  // for each expanded service: GET /traffic/NAME, or {note}
};

/* ---- reading ---- */

function recordTraffic(report, time) {
    const services = new Map((report?.services || []).map(one => [one.service, one]));
    traffic.report = report;
    traffic.samples = [...traffic.samples.filter(one => time - one.time <= TRAFFIC_HISTORY_MS), {time, isComplete: Boolean(report?.complete), services}];
}

async function readTrafficDetails(service) {
    const details = await get(`traffic/${encodeURIComponent(service)}`).catch(error => ({note: `Cannot load the instances: ${error.message}`}));
    if (traffic.details.has(service)) traffic.details.set(service, details);
    showTraffic();
}

const hasNginx = () => view.members.some(member => member.roles.includes("nginx"));
const returnsErrors = service => data.problems.some(one => one.kind === "service_errors" && one.subject === service.toLowerCase());

async function readTraffic() {
    if (!hasNginx()) return;
    try {
        recordTraffic(await get("traffic"), Date.now());
        traffic.error = "";
    } catch (error) {
        recordTraffic(null, Date.now());
        traffic.error = error.message;
    }
    showTraffic();
    await Promise.all([...traffic.details.keys()].filter(service => traffic.samples.at(-1).services.has(service)).map(readTrafficDetails));
}

/* ---- figures ---- */

/* An unknown value is a dash, and a small value is never rounded to zero. */
function formatFigure(row, {key, factor, unit}) {
    if (row[key] === null) return "–";
    const value = row[key] * factor;
    if (value > 0 && value < .1) return `<0.1${unit}`;
    const digits = value > 0 && value < 100 ? 1 : 0;
    return value.toLocaleString("en", {minimumFractionDigits: digits, maximumFractionDigits: digits}) + unit;
}

/* Returns the history of one figure of a service, or of its version `tag`. */
function listPoints(service, tag, key) {
    return traffic.samples.map(({time, isComplete, services}) => {
        const row = tag ? services.get(service)?.versions.find(one => one.tag === tag) : services.get(service);
        return {time, isComplete, value: row?.[key] ?? null};
    });
}

/* `row` is the service or one of its versions. The charts of all versions have the same scale. */
function makeChart(service, row, figure) {
    const compared = row === service ? [service] : service.versions;
    const values = compared.flatMap(one => listPoints(service.service, one.tag, figure.key)).map(point => point.value);
    return makeSparkline(listPoints(service.service, row.tag, figure.key), Math.max(figure.least, ...values));
}

/* Without `service`, the figures have no charts. */
function makeFigures(row, service = null) {
    return FIGURES.map(figure => make("div", {class: `figure ${figure.key === "error_ratio" && row.failing ? "bad" : ""}`},
        make("span", {class: "label"}, figure.label), make("span", {class: "value"}, formatFigure(row, figure)), service && makeChart(service, row, figure)));
}

/* ---- rows ---- */

function makeTrafficMark(row) {
    if (row.failing) return mark("doubt", "returns errors");
    if (!row.requests) return mark("rest", row.requests === null ? "no figures" : "no requests");
    return row.error_ratio >= HIGH_ERROR_RATIO || row.instances_with_errors ? mark("doubt", "returns errors") : mark("ok", "serves requests");
}

function makeVersion(service, version) {
    return make("li", {class: version.failing ? "failing" : ""},
        make("div", {class: "subject"}, makeTrafficMark(version), make("b", {}, name(version.tag)), make("span", {class: "soft"}, `share ${version.share}%`),
            version.failing ? make("span", {class: "bad verdict"}, `${version.errors.toLocaleString("en")} of ${version.requests.toLocaleString("en")} failed`) : null),
        ...makeFigures(version, service));
}

/* Returns the command that gives the shares of the failing versions to the largest version that works, or "". A version
 * with a share of 0 is chosen only if it is the only choice, as after a blue-green switch. */
function rollbackCommand({service, versions}) {
    const kept = versions.filter(one => !one.failing);
    const freed = 100 - kept.reduce((sum, one) => sum + one.share, 0);
    const working = kept.filter(one => !(one.error_ratio >= HIGH_ERROR_RATIO)).sort((a, b) => b.share - a.share);
    if (!freed || !working.length || (!working[0].share && working.length > 1)) return "";
    const shares = kept.map(one => `${one.tag}=${one === working[0] ? one.share + freed : one.share}`);
    const separator = shares.some(share => share.startsWith("-")) ? ["--"] : [];
    return ["hivemind split", ...[service, ...separator, ...shares].map(shellWord)].join(" ");
}

function makeInstanceRows({instances = [], omitted, note}) {
    const rows = instances.map(one => make("li", {class: "figures"},
        make("div", {class: "subject"}, makeTrafficMark(one), one.host ? link("member", one.host) : "removed", make("span", {class: "address soft"}, one.addr), name(one.versions.join(", "))),
        ...makeFigures(one)));
    const remark = omitted ? `and ${omitted.toLocaleString("en")} more` : note;
    return remark ? [...rows, make("li", {class: "soft"}, prose(remark))] : rows;
}

function toggleTrafficDetails(service) {
    if (!traffic.details.delete(service)) {
        traffic.details.set(service, {note: "Loading"});
        readTrafficDetails(service);
    }
    showTraffic();
}

/* The link and the button are never replaced, so that they keep the focus. */
function createTrafficRow({service: {service}}) {
    const button = make("button", {type: "button", "aria-label": `Instances of ${service}`, onclick: () => toggleTrafficDetails(service)}, "Instances");
    const subject = make("div", {class: "subject"}, mark("ok"), make("span", {class: "name"}, link("service", service)), button, make("span", {class: "bad"}));
    return make("li", {}, make("div", {class: "figures"}, subject), make("ul", {class: "versions"}), make("ul", {class: "rollback"}),
        make("ul", {class: "backends"}));
}

function describeTrafficErrors(service) {
    const notes = [];
    if (service.instances_with_errors && !service.failing) notes.push(`errors on ${count(service.instances_with_errors, "instance")}`);
    if (service.unserved) notes.push(`no working instance for ${count(service.unserved, "request")}`);
    return notes.join("; ");
}

function updateTrafficRow(row, {service, details}) {
    const [figures, versions, rollback, instances] = row.children;
    const [subject, ...outdated] = figures.children;
    const [symbol, , button, remark] = subject.children;
    symbol.replaceWith(makeTrafficMark(service));
    button.setAttribute("aria-expanded", Boolean(details));
    remark.textContent = describeTrafficErrors(service);
    outdated.forEach(figure => figure.remove());
    figures.append(...makeFigures(service, service));
    versions.replaceChildren(...service.versions.map(version => makeVersion(service, version)));
    fill(rollback, [rollbackCommand(service)].filter(Boolean), () => 0, () => make("li"),
        (item, text) => item.replaceChildren("To roll back, run", command(text, "a control node")));
    instances.replaceChildren(...details ? makeInstanceRows(details) : []);
}

/* ---- the section ---- */

function describeMissingTraffic({nginx, overflow}) {
    const missing = nginx.filter(one => one.state !== "ok").map(one => `${one.node} ${NGINX_STATES[one.state] || one.state}`);
    if (overflow) missing.push("too many services or instances have traffic");
    return missing.length ? `Incomplete figures: ${missing.join("; ")}` : "";
}

function showTraffic() {
    const {report, error} = traffic;
    const services = matching(report?.services || [], one => joinWords([one.service, ...one.versions.map(version => version.tag)]));
    const reporting = report?.nginx.filter(one => one.window_ms).length;
    const warning = report ? describeMissingTraffic(report) : error && `Cannot load the traffic: ${error}`;
    $("traffic").hidden = !hasNginx() || !(report || error) || (asked.length > 0 && !services.length);
    $("traffic-count").textContent = report ? `last minute, from ${reporting} of ${count(report.nginx.length, "nginx node")}` : "";
    if (report?.omitted) $("traffic-count").append(`; ${count(report.omitted, "more service")} not listed`);
    $("traffic-warning").replaceChildren(...warning ? [prose(warning)] : []);
    $("traffic-empty").hidden = services.length > 0 || !reporting;
    $("traffic-head").hidden = !services.length;
    const rows = services.slice(0, shownRows.traffic).map(service => ({service, details: traffic.details.get(service.service), time: traffic.samples.at(-1).time}));
    fill($("traffic-list"), rows, one => one.service.service, createTrafficRow, updateTrafficRow);
    showMore("traffic", services.length);
}
