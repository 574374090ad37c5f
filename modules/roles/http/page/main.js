/* Draws the page, and starts it. */

function show() {
    keepingFocus(() => {
        readSearch();
        $("lists").hidden = !sources.status.updatedAt;
        showLink();
        showTokenForm();
        showProposal();
        showUnknownNames();
        showLookup();
        showSitePanel();
        showSummary();
        showTraffic();
        showSites();
        showVips();
        showServices();
        updateMap();
        showMachinePanel();
        showEvents();
    });
    revealTarget();
}

const drawPauseMs = durationMs => Math.max(DRAW_PAUSE_MS, Math.min(POLL_MS, 10 * durationMs));
const redrawEvents = paced(() => keepingFocus(showEvents), drawPauseMs);
/* The events, and a list that has missed the first picture, are drawn without a pause. */
const draw = paced(() => {
    joinServices();
    joinMembers();
    show();
}, durationMs => isOpening() || sources.events.isLoading ? 0 : drawPauseMs(durationMs));

/* The first picture briefly waits for its lists, because each earlier picture would delay it and shift its sections. */
const firstLists = Promise.withResolvers();
const firstPicture = firstLists.promise.then(draw);
setTimeout(firstLists.resolve, FIRST_LISTS_MS);

function redraw() {
    if (!isOpening()) firstLists.resolve();
    return firstLists.promise.then(draw);
}

document.addEventListener("visibilitychange", () => {
    retryStream();
    checkedAt = 0;
    if (document.hidden) stopStream.abort();
    else poll();
});
setInterval(poll, POLL_MS);
arrive();
poll();
