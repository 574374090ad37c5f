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
const redraw = paced(() => {
    joinServices();
    joinMembers();
    show();
}, drawPauseMs);

document.addEventListener("visibilitychange", () => {
    retryStream();
    checkedAt = 0;
    if (document.hidden) stopStream.abort();
    else poll();
});
setInterval(poll, POLL_MS);
arrive();
poll();
