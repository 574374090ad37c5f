/* The traffic of the last minute for each service, its versions and its instances. */

const TRAFFIC_HISTORY_MS = 15 * 60000;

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
    details: new Map(),  // for each expanded service: GET /traffic/NAME, or {note} after an error
};

/* ---- reading ---- */

function recordTraffic(report, time) {
    const services = new Map((report?.services || []).map(one => [one.service, one]));
    traffic.report = report;
    traffic.samples = [...traffic.samples.filter(one => time - one.time <= TRAFFIC_HISTORY_MS), {time, isComplete: Boolean(report?.complete), services}];
}

async function readTrafficDetails(service) {
    traffic.details.set(service, await get(`traffic/${encodeURIComponent(service)}`).catch(error => ({note: `Cannot load the instances: ${error.message}`})));
}

/* Returns the time of the new sample, or null without nginx. A failed request leaves no old figures. */
async function readTraffic() {
    if (!hasRole("nginx")) return null;
    try {
        recordTraffic(await get("traffic"), Date.now());
        traffic.error = "";
    } catch (error) {
        recordTraffic(null, Date.now());
        traffic.error = error.message;
    }
    const {services, time} = traffic.samples.at(-1);
    await Promise.all(view.traffic.filter(service => services.has(service)).map(readTrafficDetails));
    return time;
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
    if (row.high_error_ratio || row.instances_with_errors) return mark("doubt", "returns errors");
    return mark("ok", "serves requests");
}

function makeVersion(service, version) {
    return make("li", {class: version.failing ? "failing" : ""},
        make("div", {class: "subject"}, makeTrafficMark(version), make("b", {}, name(version.tag)), make("span", {class: "soft"}, `share ${version.share}%`),
            version.failing ? make("span", {class: "bad verdict"}, `${formatCount(version.errors)} of ${formatCount(version.requests)} failed`) : null),
        ...makeFigures(version, service));
}

/* Returns the command for the split that the node proposes, or "". */
function formatRollback({service, rollback = []}) {
    const separator = rollback.some(share => share.startsWith("-")) ? ["--"] : [];
    return rollback.length ? ["hivemind split", ...[service, ...separator, ...rollback].map(shellWord)].join(" ") : "";
}

function makeBackendRows({instances = [], omitted, note}) {
    const rows = instances.map(one => make("li", {class: "figures"},
        make("div", {class: "subject"}, makeTrafficMark(one), one.host ? link("member", one.host) : "removed", make("span", {class: "address soft"}, one.addr), name(one.versions.join(", "))),
        ...makeFigures(one)));
    const remark = omitted ? `and ${formatCount(omitted)} more` : note;
    return remark ? [...rows, make("li", {class: "soft"}, prose(remark))] : rows;
}

/* The link and the button are never replaced, so that they keep the focus. */
function createTrafficRow({service: {service}}) {
    const button = make("button", {type: "button", "aria-label": `Instances of ${service}`, onclick: () => navigate({traffic: toggled(view.traffic, service)})}, "Instances");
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
    fill(rollback, [formatRollback(service)].filter(Boolean), () => 0, () => make("li"),
        (item, text) => item.replaceChildren("To roll back, run", command(text, "a control node")));
    instances.replaceChildren(...details ? makeBackendRows(details) : []);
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
    $("traffic").hidden = !hasRole("nginx") || !(report || error) || (asked.length > 0 && !services.length);
    showFreshness("traffic", sources.traffic);
    $("traffic-count").textContent = report ? `last minute, from ${reporting} of ${count(report.nginx.length, "nginx node")}` : "";
    if (report?.omitted) $("traffic-count").append(`; ${count(report.omitted, "more service")} not listed`);
    $("traffic-warning").replaceChildren(...warning ? [prose(warning)] : []);
    $("traffic-empty").hidden = services.length > 0 || !reporting;
    $("traffic-head").hidden = !services.length;
    const rows = services.filter((service, i) => i < countRows("traffic") || view.traffic.includes(service.service)).map(service => ({service,
        details: view.traffic.includes(service.service) && (traffic.details.get(service.service) ?? {note: "Loading"}), time: traffic.samples.at(-1).time}));
    fill($("traffic-list"), rows, one => one.service.service, createTrafficRow, updateTrafficRow);
    showMore("traffic", services.length);
}
