// A job queue with priorities, eight workers, and leases that return the jobs of a failed worker.
// Run it with `node docs/examples/jobs.mjs`: it starts a temporary cluster. With FORESHARD_URL it uses that one.
import { connect, startCluster } from "foreshard";

const own = process.env.FORESHARD_URL ? undefined : await startCluster({ nodes: 3 });
const db = await connect(own?.url ?? process.env.FORESHARD_URL);

await db.admin.createTable({ name: "jobs", key: { partition: "string", sort: "number" } });
await db.admin.createIndex({ table: "jobs", name: "by-priority", fields: ["priority"] });
const jobs = db.table("jobs");

const never = new Date(0);
const ids = Array.from({ length: 100 }, (_, id) => id);
const priorityOf = (id) => (id % 10 === 7 ? 1 : 2);
await jobs.batch(
  ids.map((id) => ({ op: "insert", key: ["mail", id], doc: { priority: priorityOf(id), leasedUntil: never } })),
);

/** Takes the most urgent job that has no lease, or whose lease has ended. Returns null if there is none. */
function take(leaseMs) {
  return jobs.updateFirst({
    partition: "mail",
    filter: { leasedUntil: { le: new Date() } },
    orderBy: { field: "priority" },
    change: { leasedUntil: { set: new Date(Date.now() + leaseMs) }, attempts: { add: 1 } },
    deadlineMs: 60_000,
  });
}

const abandoned = await take(0);
console.log("oldest of the most urgent jobs:", abandoned.key[1]);

const done = [];
async function work() {
  for (let job = await take(600_000); job !== null; job = await take(600_000)) {
    // Do the job here.
    await jobs.delete(job.key, { ifVersion: job.version, deadlineMs: 60_000 });
    done.push(job);
  }
}
await Promise.all(Array.from({ length: 8 }, work));

const attempts = done.reduce((sum, { doc }) => sum + doc.attempts, 0);
console.log("jobs done:", new Set(done.map(({ key }) => key[1])).size);
console.log("attempts per job:", attempts / ids.length);

await db.close();
await own?.stop();
