import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { upgradeStreams } from "../../../cluster/runtime/stream-upgrade.js";
import { ensureStreams } from "../../../cluster/runtime/streams.js";
import { streams } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { options, unwrap, WorldBench } from "./support.js";

describe("the creation time of a stream", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("survives a new limit or an upgrade between two restarts of the server", async () => {
    const engine = await bench.engine();
    const { connection, inbox, log } = await bench.streams(engine);
    const manager = await connection.nats.jetstreamManager();
    const configOfLedger = async () => (await manager.streams.info(streams.ledger(0))).config;
    const { republish, ...older } = await configOfLedger();
    await manager.streams.delete(older.name);
    await manager.streams.add(older);
    const states = () => Promise.all([log.stream(streams.log(0)), log.stream(older.name)]);
    async function restart(): Promise<unknown> {
      unwrap(await engine.restartServer(0));
      let found = await states();
      async function areReadable(): Promise<boolean> {
        found = await states();
        return found.every(({ kind }) => kind === "state");
      }
      assert.ok(await until(areReadable, hangMs));
      return found;
    }

    const before = await restart();
    unwrap(await ensureStreams(inbox, { ...options, maxLogBytes: 1 << 20 }));
    assert.equal((await configOfLedger()).republish, undefined, "older hosts may still be running");
    assert.ok(await upgradeStreams(inbox, options, hangMs));
    assert.deepEqual(await restart(), before);
    assert.deepEqual((await configOfLedger()).republish, republish);
  });
});
