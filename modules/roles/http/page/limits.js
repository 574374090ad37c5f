/* Intervals, and limits on what the page loads and shows. */

const POLL_MS = 2000;         // without an event stream
const CHECK_MS = 10000;       // with one: suspects and checks change without an event
const READ_PAUSE_MS = 500;    // between two requests for the same list
const DRAW_PAUSE_MS = 200;    // between two updates of the document
const STREAM_RETRY_MS = 30000;
const EVENTS_PAGE = 1000;     // the API gives 1,024 at most
const EVENTS_MAX = 5000;      // the control plane keeps 4,096
const ROWS = 100;             // more on demand
const EVENT_ROWS = 15;        // more on demand
const TABLE_ROWS = 10;        // of sites and of virtual IPs; more on demand
const INSTANCES = 200;        // of one service or machine
const GROUPS_MAX = 24;        // on the map; smaller groups are merged
const MARKS = 16;             // beside a service, one for each instance; when there are more, for those that are not well
const NAMED_MAX = 160;        // members with their names on the map; beyond that, cells alone
const MISSED_MS = 24 * 3600 * 1000; // a machine that failed is missed so long
const FEW = 15;               // services beside which a column of events would be much longer
const STREAMS = 4;            // of all tabs: a browser has six connections to a node
