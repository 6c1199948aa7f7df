// Real nodes with stores on RocksDB move a fragment as files, under writes. The stores are new, or were converted.

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { MoveInfo } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { filesIn, flip } from "../cluster/store/rocksdb/files.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const [rows, colours] = [4000, 7];
const nodes = ["n1", "n2", "n3"];
const environment = { FORESHARD_STORE_INSTANCE_BYTES: String(256 * 1024) };

describe("moves between new stores on RocksDB", function () {
  movesBetweenStores.call(this, false);
});

describe("moves between stores that were converted to RocksDB", function () {
  movesBetweenStores.call(this, true);
});

function movesBetweenStores(this: Mocha.Suite, areConverted: boolean): void {
  this.timeout(240_000);
  const guarded = new GuardedCluster();
  const random = seededRandom(1);
  const expected = new Map<number, number>();
  async function put(key: number): Promise<void> {
    const colour = random.below(colours);
    await guarded.client.table("rows").put(key, { colour, text: random.hex(400) });
    expected.set(key, colour);
  }

  before(async () => {
    Object.assign(process.env, environment);
    await guarded.begin({ nodes: 3, isolation: "processes", holdVersion: areConverted });
    const { admin } = guarded.client;
    await admin.setPolicy({ mode: "static" });
    await admin.createTable({ name: "rows", key: "number", partitioning: "range", replicas: 2 });
    await admin.createIndex({ table: "rows", name: "by-colour", fields: ["colour"] });
    for (let first = 0; first < rows; first += 200)
      await Promise.all(Array.from({ length: 200 }, (_, at) => put(first + at)));
    if (areConverted) await convertUnderWrites();
  });
  after(async () => {
    for (const name of Object.keys(environment)) delete process.env[name];
    await guarded.close();
  });

  function logOf(node: string): string[] {
    return readFileSync(join(guarded.cluster.dataDir, "nodes", node, "host.log"), "utf8").split("\n");
  }

  function wasCopiedAsFiles(node: string, fragment: number): boolean {
    return logOf(node).some((line) => line.includes('"filesCopied"') && line.includes(`"fragment":${fragment},`));
  }

  async function writeUntil(hasEnded: () => Promise<boolean>): Promise<void> {
    let isWriting = true;
    const writers = [0, 1, 2, 3].map(async (writer) => {
      while (isWriting) await put(4 * random.below(rows / 4) + writer);
    });
    const ended = until(hasEnded, hangMs, 50).finally(() => (isWriting = false));
    await Promise.all([ended.then(assert.ok), ...writers]);
  }

  async function convertUnderWrites(): Promise<void> {
    const storeOf = (node: string) => readdirSync(join(guarded.cluster.dataDir, "nodes", node, "store")).sort();
    assert.deepEqual(nodes.map(storeOf), Array(nodes.length).fill(["data.mdb", "lock.mdb"]));
    assert.match(guarded.notices.splice(0).join(), /^the cluster version is still 4/);
    await guarded.client.admin.releaseVersion();
    await writeUntil(async () =>
      nodes.every((node) => logOf(node).some((line) => line.includes("conversionFinished"))),
    );
    await assertIndexed();
  }

  /** Moves the primary of the last fragment to the node that has no replica of it. An operator's move compares all rows. */
  async function moveUnderWrites(): Promise<{ readonly node: string; readonly fragment: number }> {
    const { admin, cluster } = guarded.client;
    const { id: fragment, replicas } = (await cluster.fragments("rows")).at(-1) ?? assert.fail();
    const node = nodes.find((id) => replicas.every((replica) => replica.node !== id)) ?? assert.fail();
    let move: number | undefined;
    let past: MoveInfo | undefined;
    await writeUntil(async () => {
      move ??= await admin.move({ table: "rows", fragment, to: node });
      past = (await cluster.moves(true)).find((one) => one.move === move);
      return past !== undefined;
    });
    assert.equal(past?.outcome, "done", past?.end);
    return { node, fragment };
  }

  async function assertIndexed(): Promise<void> {
    for (let colour = 0; colour < colours; colour++) {
      const found: unknown[] = [];
      for await (const { key } of guarded.client.table("rows").scan({ filter: { colour } })) found.push(key);
      const keys = [...expected].flatMap(([key, own]) => (own === colour ? [key] : []));
      assert.deepEqual(
        found,
        keys.sort((a, b) => a - b),
      );
    }
    assert.deepEqual([await guarded.client.cluster.incidents(), guarded.notices], [[], []]);
  }

  /** The shared instance writes its first file in the last step of the rewrite, which a stop waits for. */
  async function untilEachHasFiles(): Promise<void> {
    const { replicas } = (await guarded.client.cluster.fragments("rows")).at(-1) ?? assert.fail();
    const hasFiles = ({ node }: { node: string }): boolean =>
      filesIn(join(guarded.cluster.dataDir, "nodes", node, "store/rocksdb/instances/0"), ".sst").length > 0;
    assert.ok(await until(async () => replicas.every(hasFiles), hangMs, 50));
    await guarded.restart();
  }

  it("copies the rows with their index entries", async () => {
    if (!areConverted) await untilEachHasFiles();
    const { node, fragment } = await moveUnderWrites();
    assert.ok(wasCopiedAsFiles(node, fragment), logOf(node).slice(-20).join("\n"));
    await assertIndexed();
  });

  it("serves the pieces of a split at once, and brings parked rows up to date", async () => {
    const { admin, cluster } = guarded.client;
    const [whole] = await cluster.fragments("rows");
    await admin.split({ table: "rows", fragment: whole?.id ?? 0, at: rows / 2 });
    await assertIndexed();
    const { node, fragment } = await moveUnderWrites();
    assert.ok(!wasCopiedAsFiles(node, fragment));
    await assertIndexed();
  });

  it("has all rows after a restart", async () => {
    await guarded.restart();
    await assertIndexed();
  });

  it("repairs a replica whose files a verification finds damaged, without stopping its node", async () => {
    const { admin, cluster } = guarded.client;
    await admin.createTable({ name: "thrice", key: "number", fragments: 1 });
    const docs = Array.from({ length: 1000 }, () => ({ text: random.hex(400) }));
    await Promise.all(docs.map((doc, key) => guarded.client.table("thrice").put(key, doc)));
    const { primary } = (await cluster.fragments("thrice"))[0] ?? assert.fail();
    const victim = nodes.find((node) => node !== primary) ?? assert.fail();
    const instances = join(guarded.cluster.dataDir, "nodes", victim, "store/rocksdb/instances");
    const marker = docs[100]?.text.slice(100, 124) ?? assert.fail();
    const ownFile = (): string | undefined =>
      filesIn(instances, ".sst").find((file) => !file.includes("/instances/0/") && readFileSync(file).includes(marker));
    const agrees = async (): Promise<boolean> =>
      (await cluster.verify("thrice", undefined, true))[0]?.verified?.agree.length === nodes.length;
    assert.ok(await until(async () => ownFile() !== undefined, hangMs, 50));
    assert.ok(await until(agrees, hangMs, 200));
    const file = ownFile() ?? assert.fail();
    flip(file, readFileSync(file).indexOf(marker));
    const isRepaired = async (): Promise<boolean> =>
      (await agrees()) && (await cluster.incidents()).some(({ what }) => what === "replicaRepaired");
    assert.ok(await until(isRepaired, hangMs, 200), JSON.stringify(await cluster.incidents()));
    assert.equal(existsSync(file), false);
    assert.deepEqual(guarded.notices, []);
  });
}
