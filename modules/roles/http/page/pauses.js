/* The pauses of services, as entries of GET /pauses. */

const findPause = service => findOwn(sources.summary.value?.pauses, service.toLowerCase());

/* Returns the texts that stand beside a pause. `pause` may be absent. */
const describePause = pause => [pause?.message && `message: “${pause.message}”`, pause?.except.length && `except for ${pause.except.join(", ")}`].filter(Boolean);

/* The message is the operator's text, so its backticks and times stay as they are. */
const makePauseNotes = pause => describePause(pause).map(text => make("div", {class: "soft"}, name(text)));
