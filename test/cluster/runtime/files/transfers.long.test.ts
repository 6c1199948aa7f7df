import assert from "node:assert/strict";
import { copyFileSync, existsSync, readdirSync, renameSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { offeredName } from "../../../../cluster/runtime/files/protocol.js";
import { FileTransfers } from "../../../../cluster/runtime/files/transfers.js";
import type { NatsAddress } from "../../../../cluster/runtime/nats-address.js";
import { transfersIn } from "../../../../cluster/store/folder.js";
import type { FetchProgress } from "../../../../src/base/kernel/effect.js";
import { rowRange } from "../../../../src/data/fragment/layout.js";
import { Bench } from "../../nats-server/support.js";
import { flip, largestFileIn } from "../../store/rocksdb/files.js";
import { durably, open, positions, prefixes, rangeOf, replicaWrite, rowsOf } from "../../store/rocksdb/workload.js";
import { eventually } from "../../store/support.js";

const [prefix] = prefixes;
const [everything, name] = [rangeOf(0, positions), "0123456789abcdef"];
const rows = rowRange(prefix, everything);

describe("the transfer of a replica's files through NATS", function () {
  this.timeout(120_000);
  const bench = new Bench();
  afterEach(() => bench.close());

  async function nodeAt(address: NatsAddress, node: string) {
    const dir = await bench.folder();
    const store = await open(dir);
    const files = store.files ?? assert.fail();
    const transfers = new FileTransfers(store, files, { node, address });
    bench.last(() => transfers.close().then(() => store.close(true)));
    return { dir, store, transfers, pending: () => readdirSync(files.transfersDir) };
  }

  /** The source has table files and blob files. */
  async function twoNodes() {
    const engine = await bench.engine();
    const address = { servers: engine.coreServers, ...engine.credentials.node };
    const [source, destination] = [await nodeAt(address, "n1"), await nodeAt(address, "n2")];
    const writes = [...rowsOf(0, 200, 200), ...rowsOf(200, positions, 4000), replicaWrite(1, prefix, everything, 2e6)];
    await durably(source.store, { writes });
    await eventually(() => source.store.store.hasFiles?.(rows) === true);
    const offer = (offered = rows): void => source.transfers.offer({ kind: "offerFiles", name, rows: offered });
    const fetch = (maxBytes: number): Promise<FetchProgress> =>
      destination.transfers.fetch({ kind: "fetchFiles", source: "n1", name, maxBytes, ticket: 1 });
    return { source, destination, offer, fetch, offered: join(transfersIn(source.dir), offeredName(name)) };
  }

  it("gives the destination the rows and entries as of the offer, and leaves no files behind", async () => {
    const { source, destination, offer, fetch } = await twoNodes();
    const contents = ({ store }: typeof source) =>
      [7, 0x10].flatMap((space) => [...store.store.range(Uint8Array.of(space), Uint8Array.of(space + 1), false)]);
    const expected = contents(source);
    offer();
    source.store.commit(rowsOf(0, 10, 3), []);
    const first = await fetch(1000);
    assert.ok("bytes" in first && first.bytes === 1000);
    assert.deepEqual(await fetch(2 ** 30), { bytes: first.totalBytes, totalBytes: first.totalBytes });
    destination.transfers.keep(name);
    await durably(destination.store, { clears: [rows] }, { name, rows });
    assert.deepEqual(contents(destination), expected);
    await eventually(() => source.pending().length + destination.pending().length === 0);
  });

  for (const ending of [".sst", ".blob"])
    for (const [damage, spoil] of Object.entries<(file: string) => void>({
      "a flipped bit": (file) => flip(file, statSync(file).size >> 1),
      "a missing end": (file) => truncateSync(file, statSync(file).size - 100),
    }))
      it(`does not accept a ${ending} file with ${damage}`, async () => {
        const { destination, offer, fetch, offered } = await twoNodes();
        offer();
        await eventually(() => existsSync(offered));
        // The file is a hard link, and the source's own compactions must not meet the damage.
        const file = largestFileIn(offered, ending);
        copyFileSync(file, `${file}.copy`);
        renameSync(`${file}.copy`, file);
        spoil(file);
        assert.ok("failure" in (await fetch(2 ** 30)));
        await eventually(() => destination.pending().length === 0);
      });

  it("fails if the rows have no files of their own", async () => {
    const { offer, fetch } = await twoNodes();
    offer(rowRange(prefix, rangeOf(0, 10)));
    assert.deepEqual(await fetch(1000), { failure: "the node does not have the files" });
  });

  it("fails, and deletes what it has, if the source is lost halfway", async () => {
    const { source, destination, offer, fetch } = await twoNodes();
    offer();
    assert.ok("bytes" in (await fetch(1000)));
    await source.transfers.close();
    assert.ok("failure" in (await fetch(2 ** 30)));
    await eventually(() => destination.pending().length === 0);
  });
});
