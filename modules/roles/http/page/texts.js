/* Functions that format and sort values. */

const shellWord = word => /^[\w=.:/@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/* Separates the thousands of an integer. The first call of toLocaleString would delay the first picture, to load the locale. */
const formatCount = n => String(n).replace(/\B(?=(\d{3})+$)/g, ",");
const count = (n, one, many = one + "s") => `${formatCount(n)} ${n === 1 ? one : many}`;

/* By text, with numbers in it as numbers: web-2 before web-10. Keys are made once, as there may be 10,000. */
const sortKey = text => text.toLowerCase().replace(/\d+/g, digits => digits.padStart(9, "0"));

function sortedByKey(list, keyOf) {
    const keyed = list.map(one => [keyOf(one), one]);
    return keyed.sort((a, b) => a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0).map(one => one[1]);
}

const sorted = (list, textOf) => sortedByKey(list, one => sortKey(textOf(one)));

function ago(ms) {
    const s = Math.max(0, Math.round((Date.now() - ms) / 1000));
    return s < 60 ? `${s} s` : s < 3600 ? `${Math.floor(s / 60)} min` : s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
}

/* The one format of all times. UTC is also the time zone of the commands and of the logs. */
const formatTime = ms => `${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`;
/* Gives the RFC 3339 times in a message of the node that format. */
const formatTimesIn = text => text.replace(/(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)(\.\d+)?Z/g, "$1 $2 UTC");
const formatShare = (part, all) => part.length === all.length ? formatCount(all.length) : `${formatCount(part.length)} of ${formatCount(all.length)}`;
const joinWords = words => words.join(" ").toLowerCase();

const ipOf = addr => addr.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");

/* For an object whose keys are names from the cluster, such as "constructor". `object` may be absent. */
const findOwn = (object, key) => object && Object.hasOwn(object, key) ? object[key] : undefined;

function addTo(map, key, value) {
    if (map.has(key)) map.get(key).push(value);
    else map.set(key, [value]);
}
