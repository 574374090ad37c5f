/* The recent events, from requests and from the event stream. */

const events = new Map(); // index -> event, oldest first
let newestIndex = 0;
let nodeIndex = 0;          // of the last event, according to the node's status
let listedIndex = Infinity; // the lists were read after the events up to this index
let needsHistory = true;

/* An event can arrive both from the stream and in a response. The first copy is kept, because each event is described only once. */
function keepEvent(event) {
    if (typeof event?.index !== "number" || events.has(event.index)) return;
    events.set(event.index, event);
    if (event.index <= newestIndex) return;
    newestIndex = event.index;
    if (events.size > EVENTS_MAX) events.delete(events.keys().next().value);
    if (event.index > listedIndex) Object.values(sources).filter(source => source.kinds?.test(event.kind)).forEach(source => source.read());
}

function forgetEvents() {
    events.clear();
    described.last = newestIndex = checkedAt = 0;
    needsHistory = true;
}

/* Reads the events from one index up to before another, page by page. Without `before`, stops after the page that reaches
 * the index in the node's status, because a busy cluster always has further events. */
async function readEvents(from, before = Infinity) {
    const end = before < Infinity ? before : nodeIndex + 1;
    const isAppended = from > newestIndex;
    do {
        const page = await get(`events?from=${from}&max=${EVENTS_PAGE}&compare=true`);
        page.events.filter(event => event.index < before).forEach(keepEvent);
        if (page.events.length === 0 || page.next <= from) break;
        from = page.next;
    } while (from < end);
    const newestLast = [...events].sort((a, b) => a[0] - b[0]).slice(-EVENTS_MAX);
    events.clear();
    newestLast.forEach(([index, event]) => events.set(index, event));
    if (!isAppended) described.last = 0;
}

/* Older events come after the first picture: they tell what a host served. */
async function readOlder() {
    for (let oldest = Infinity; events.size && events.size < EVENTS_MAX;) {
        const first = events.keys().next().value;
        if (first <= 1 || first === oldest) break;
        oldest = first;
        await readEvents(Math.max(1, first - EVENTS_PAGE), first);
    }
    redrawEvents();
}

/* Reads the recent events at first, and later the events that no stream delivers. Returns the newest index.
 * The recent events cost the node as much as all other lists together, so the other lists come first. */
async function readNewEvents() {
    if (needsHistory) {
        listedIndex = nodeIndex;
        await firstPicture.catch(() => {}); // `paced` reports the error
        await readEvents(Math.max(1, listedIndex - EVENTS_PAGE));
        needsHistory = false;
        readOlder().catch(() => {}); // the timeline is then shorter
    } else if (!live) {
        await readEvents(newestIndex + 1);
    }
    follow();
    return newestIndex;
}

/* ---- the event stream ---- */

let live = false;
let following = false;
let streamTried = -STREAM_RETRY_MS;

function retryStream() {
    streamTried = -STREAM_RETRY_MS;
}

function takeFrame(frame) {
    const field = name => frame.match(new RegExp(`^${name}: (.*)$`, "m"))?.[1];
    if (field("event") === "reset") {
        forgetEvents();
        sources.status.read();
    } else if (field("data")) {
        keepEvent(JSON.parse(field("data")));
        redrawEvents();
    }
}

let stopStream = new AbortController();

/* Without a stream the page asks every 2 s, as it does beside many other tabs. A hidden tab has none: it would keep a
 * connection that others need. */
async function follow() {
    if (document.hidden || following || performance.now() - streamTried < STREAM_RETRY_MS) return;
    following = true;
    stopStream = new AbortController(); // before anything is waited for: the tab may be hidden meanwhile
    streamTried = performance.now();
    let free = !navigator.locks; // they exist on https and localhost only
    for (let i = 0; i < STREAMS && !free; i++) {
        await navigator.locks.request(`stream ${i}`, {ifAvailable: true}, lock => {
            free = lock !== null;
            return free && readStream();
        });
    }
    if (!navigator.locks) await readStream();
    live = following = false;
    showLink();
}

/* EventSource would send no token. */
async function readStream() {
    try {
        const response = await fetch(`events?from=${newestIndex + 1}`, {headers: headersFor("text/event-stream"), signal: stopStream.signal});
        live = response.ok && /event-stream/.test(response.headers.get("Content-Type"));
        showLink();
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let text = "", part; live && !(part = await reader.read()).done;) {
            const frames = (text + part.value).split("\n\n");
            text = frames.pop();
            frames.forEach(takeFrame);
        }
        if (live) retryStream(); // it ended, as when the node restarts
        else reader.cancel();
    } catch {
        if (live) retryStream();
    }
}
