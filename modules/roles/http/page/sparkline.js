/* Small line charts without axes. */

const CHART_WIDTH = 100;
const CHART_HEIGHT = 24;
const CHART_SPAN_MS_MIN = 60000;
const CHART_GAP_MS = 30000; // points that are further apart are not connected

function makeSvg(tag, attributes, ...children) {
    const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
    Object.entries(attributes).forEach(([key, value]) => element.setAttribute(key, value));
    element.append(...children);
    return element;
}

/* Draws one or more points {time, value, isComplete}, oldest first, on a scale from 0 to `top`. A null value leaves a gap,
 * and the area below incomplete values is not filled. */
function makeSparkline(points, top) {
    const last = points.at(-1);
    const span = Math.max(CHART_SPAN_MS_MIN, last.time - points[0].time);
    const locate = (time, value) => `${(CHART_WIDTH * (1 - (last.time - time) / span)).toFixed(2)} ${(CHART_HEIGHT * (1 - value / top)).toFixed(2)}`;
    const paths = {base: `M0 ${CHART_HEIGHT}H${CHART_WIDTH}`, area: "", line: "", dot: ""};
    points.forEach((point, i) => {
        if (point.value === null) return;
        const previous = points[i - 1];
        const position = locate(point.time, point.value);
        const isConnected = previous && previous.value !== null && point.time - previous.time <= CHART_GAP_MS;
        paths.line += isConnected ? `L${position}` : `M${position}h0`;
        if (isConnected && previous.isComplete && point.isComplete) {
            paths.area += `M${locate(previous.time, 0)}L${locate(previous.time, previous.value)}L${position}L${locate(point.time, 0)}Z`;
        }
        if (point === last) paths.dot = `M${position}h0`;
    });
    return makeSvg("svg", {class: "chart", viewBox: `0 0 ${CHART_WIDTH} ${CHART_HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true"},
        ...Object.entries(paths).map(([part, d]) => makeSvg("path", {class: part, d})));
}
