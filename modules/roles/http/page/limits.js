/* Intervals, and limits on what the page loads and shows. */

const POLL_MS = 2000;         // between two requests for the node's status and for changed services
const CHECK_MS = 5000;        // for all other lists: suspects and checks change without an event
const SLOW_MS = 5000;         // a list is outdated if its next response takes longer
const AGE_MAX_MS = 150000;    // or if it is older, as after standby. A hidden tab may run only once a minute
const REQUEST_MS = 15000;
const PAUSE_MAX_MS = 30000;   // after a slow response in a large cluster
const READ_PAUSE_MS = 500;    // between two requests for the same list
const DRAW_PAUSE_MS = 200;    // between two updates of the document
const FIRST_LISTS_MS = 1000;  // the longest that the first picture waits for its lists
const STREAM_RETRY_MS = 30000;
const EVENTS_PAGE = 1000;     // the API gives 1,024 at most
const EVENTS_MAX = 5000;      // the control plane keeps 4,096
const ROWS = 100;             // more on demand
const EVENT_ROWS = 15;        // more on demand
const TABLE_ROWS = 10;        // of sites and of virtual IPs; more on demand
const INSTANCES = 200;        // of one service or machine
const FAULTS_MAX = 4;         // instances that a problem names
const DENIED_MAX = 4;         // denied networks beside a path
const GROUPS_MAX = 24;        // on the map; smaller groups are merged
const SEARCH_WORDS_MAX = 8;   // that the node searches
const MARKS = 16;             // beside a service, one for each instance; when there are more, for those that are not well
const NAMED_MAX = 160;        // members with their names on the map; beyond that, cells alone
const FEW = 15;               // services beside which a column of events would be much longer
const STREAMS = 4;            // of all tabs: a browser has six connections to a node
