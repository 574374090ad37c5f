/* Requests to the node's HTTP API, and the token for them. */

class Refused extends Error {
    constructor(code, text) {
        super(text);
        this.code = code;
    }
}

/* The token stays in this tab. A cookie would go to every port of the host. */
const TOKEN = "hivemind";

function headersFor(type) {
    const token = sessionStorage.getItem(TOKEN);
    return {Accept: type, ...(token ? {Authorization: `Bearer ${token}`} : {})};
}

/* Paths are relative: the page may stand under a prefix behind nginx. */
async function get(path) {
    const response = await fetch(path, {headers: headersFor("application/json"), signal: AbortSignal.timeout(REQUEST_MS)});
    if (response.ok) return response.json();
    const json = await response.json().catch(() => null);
    throw new Refused(response.status, json?.error || `${path}: ${response.status} ${response.statusText}`);
}

/* Returns a function that schedules `task`. Calls that arrive before the task starts are merged. After each run, the task
 * pauses for pauseMs(duration of the run), so an expensive task runs rarely. The function returns the promise of the run. */
function paced(task, pauseMs) {
    let pause = Promise.resolve();
    let next = null;
    return () => {
        if (next) return next;
        let start;
        const run = next = pause.then(() => {
            next = null;
            start = performance.now();
            return task();
        });
        pause = run.catch(reportError).then(() => new Promise(resume => setTimeout(resume, pauseMs(performance.now() - start))));
        return run;
    };
}

function showTokenForm() {
    const wasHidden = $("token").hidden;
    $("token").hidden = !needsToken();
    if (!needsToken()) return;
    $("token-why").textContent = sessionStorage.getItem(TOKEN) ? "Invalid token." : "Enter a token from the node's token file (the http.tokens setting). The read permission is sufficient.";
    if (wasHidden) $("secret").focus();
}

$("token").addEventListener("submit", event => {
    event.preventDefault();
    sessionStorage.setItem(TOKEN, $("secret").value.replace(/[^!-~]/g, ""));
    $("secret").value = "";
    sources.status.read();
});
