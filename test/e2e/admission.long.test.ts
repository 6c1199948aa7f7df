import assert from "node:assert/strict";
import { headers, type NatsConnection } from "nats";
import { hangMs } from "../hang.js";
import { answerOf, GuardedCluster, told } from "./guarded-cluster.js";

const ceilingQps = 200;
const floodQps = 2000;
const modestQps = 20;
const secondsLong = 3;

interface Outcome {
  readonly code: string;
  readonly retryAfterMs: number;
}

describe("admission", () => {
  const siege = new GuardedCluster();
  const links: NatsConnection[] = [];
  before(async () => {
    const user = (name: string) => ({ user: name, pass: "password1", publish: ["foreshard.query.>"], group: name });
    await siege.begin({ nodes: 1, forecasters: 0, capacity: `${ceilingQps}`, users: [user("flood"), user("modest")] });
    for (const name of ["flood", "modest"]) links.push(await siege.user({ user: name, pass: "password1" }));
  });
  afterEach(() => siege.assertUnharmed());
  after(() => siege.close());

  const typed = headers();
  typed.set("Content-Type", "application/json");

  async function ask(link: NatsConnection): Promise<Outcome> {
    const answer = answerOf(
      await link.request("foreshard.query.kept.get", JSON.stringify({ key: "witness" }), {
        headers: typed,
        timeout: hangMs,
      }),
    );
    if (!("fault" in answer)) return { code: "ok", retryAfterMs: 0 };
    const { code, detail } = told(answer);
    return { code, retryAfterMs: Number(detail?.retryAfterMs) };
  }

  /** Sends open-loop requests at a constant rate. */
  async function stream(link: NatsConnection, perSecond: number): Promise<readonly Outcome[]> {
    const asked: Promise<Outcome>[] = [];
    const beganMs = performance.now();
    await new Promise<void>((done) => {
      const timer = setInterval(() => {
        const elapsedMs = performance.now() - beganMs;
        while (asked.length < (Math.min(elapsedMs, secondsLong * 1000) * perSecond) / 1000) asked.push(ask(link));
        if (elapsedMs < secondsLong * 1000) return;
        clearInterval(timer);
        done();
      }, 5);
    });
    return Promise.all(asked);
  }

  it("rejects a group at ten times the capacity with a retry delay, and keeps serving another group", async () => {
    const [flood, modest] = links;
    assert.ok(flood !== undefined && modest !== undefined);
    const beganMs = performance.now();
    const [flooded, quiet] = await Promise.all([stream(flood, floodQps), stream(modest, modestQps)]);
    // A busy machine takes longer over the same requests, and may serve more of them in that time.
    const spentS = (performance.now() - beganMs) / 1000;

    const refused = flooded.filter(({ code }) => code === "OVERLOADED");
    const served = flooded.filter(({ code }) => code === "ok").length;
    assert.equal(flooded.length, floodQps * secondsLong);
    assert.ok(refused.length > 0 && served > 0, `${served} served, ${refused.length} refused`);
    for (const { retryAfterMs } of refused) assert.ok(retryAfterMs > 0, "says when to try again");
    assert.ok(
      served < 1.5 * ceilingQps * (spentS + 1),
      `the flood got ${served} in ${spentS} s: more than the ceiling`,
    );
    // On a busy machine, some requests of every group are rejected.
    const quietServed = quiet.filter(({ code }) => code === "ok").length;
    assert.equal(quiet.length, modestQps * secondsLong);
    const [quietShare, floodShare] = [quietServed / quiet.length, served / flooded.length];
    assert.ok(
      quietShare > 0.5 && quietShare > 2 * floodShare,
      `${quietShare} of the others, ${floodShare} of the flood`,
    );
  });
});
