/* Keeps the keyboard's focus on a link or button whose element is replaced. */

const FOCUSABLE = "a, button, input, summary, [tabindex]";
const identifyControl = element => [element.tagName, element.id, element.getAttribute("href"), element.getAttribute("aria-label")].join(" ");
const listLikeControls = (scope, identity) => [...scope.querySelectorAll(FOCUSABLE)].filter(one => identifyControl(one) === identity);

/* Returns a function that focuses the element that has the focus now, or the element that has taken its place. */
function rememberFocus() {
    const element = document.activeElement;
    if (element === document.body) return () => {};
    const identity = identifyControl(element);
    const scopes = [];
    for (let scope = element.parentElement; scope; scope = scope.parentElement) {
        if (scope.id || scope.shown !== undefined) scopes.push({scope, position: listLikeControls(scope, identity).indexOf(element)});
        if (scope.id) break;
    }
    return options => {
        const {scope, position} = scopes.find(one => one.scope.isConnected) ?? {};
        const candidates = element.isConnected || !scope ? [element] : listLikeControls(scope, identity);
        (candidates[position] ?? candidates[0])?.focus(options);
    };
}

function keepingFocus(draw) {
    const restoreFocus = rememberFocus();
    draw();
    if (document.activeElement === document.body) restoreFocus({preventScroll: true});
}
