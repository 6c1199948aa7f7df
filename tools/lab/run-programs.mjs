// The programs of `npm run bench` and `npm run check`. Benchmarks print figures; checks pass or fail.

const lab = (path, description) => ({ file: `dist/tools/lab/${path}.js`, description });
const test = (name, description, env = {}) => ({
  file: `dist/test/e2e/${name}.long.test.js`,
  description,
  env: { FORESHARD_PRINT: "1", ...env },
});

export const programs = {
  bench: {
    amplification: lab("bench/amplification", "what a write costs a store that is much larger than its buffers"),
    backtests: lab("bench/backtests", "backtests of several traces, in one table"),
    forecast: lab("bench/forecast", "forecast accuracy on recorded traces"),
    large: lab("bench/large", "a table that is much larger than memory, beside PostgreSQL and MongoDB"),
    "total-forecast": lab("bench/total-forecast", "accuracy of the forecast that the node count is planned with"),
    "node-counts": lab("bench/node-counts", "predictive scaling and its rivals on a folder of traces"),
    peers: lab("bench/peers", "comparison with PostgreSQL, MongoDB, etcd, JetStream KV and earlier commits"),
    record: lab("bench/record", "runs a benchmark or check, and saves its tables"),
    recovery: lab("bench/recovery", "recovery time after crashes"),
    requests: lab("bench/requests", "what a get and a put cost at each stage, beside JetStream KV"),
    resize: lab("bench/resize", "cycles between three and six nodes, with tables of two sizes"),
    start: lab("bench/start", "start-up time and idle resource use"),
    tables: lab("bench/tables", "writes the saved results into the manual"),
  },
  check: {
    availability: lab("check/availability", "availability in each second while a machine is frozen or partitioned"),
    backup: lab("check/backup", "client latency during a backup, and a restore"),
    hostile: test("hostile-table", "the guarantees of docs/operate/security.md"),
    hosts: lab("hosts", "partition and loss of machines, in network namespaces"),
    launch: lab("check/launch", "a tenant that outgrows a node: announced, unannounced and recurring"),
    mongodb: lab("check/mongodb", "10,000 random queries with and without indexes, compared with MongoDB"),
    overload: lab("check/overload", "goodput, fairness and recovery under overload"),
    predictive: lab("check/predictive", "static, reactive and predictive scaling on recorded load"),
    rolling: test("rolling", "a rolling restart under load", { FORESHARD_NATS_SERVERS: "3" }),
    scaling: lab("check/scaling", "throughput, traffic and placement as nodes are added"),
    soak: lab("check/soak", "resource use during an hour of load, scaling and faults"),
    stalls: test("nats-stall", "connections and rows after NATS stalls of 5 to 60 s", {
      FORESHARD_STALLS: "5,15,30,60",
    }),
    store: lab("check/store", "a conversion from LMDB, thousands of fragments, and the split of a full one"),
    "update-range": lab("check/update-range", "a million rows updated once, through a node kill, a split and a resume"),
    upgrade: lab("check/upgrade", "a rolling upgrade from an earlier release under load"),
  },
};
