import assert from "node:assert/strict";
import { fstatSync } from "node:fs";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../../cluster/supervisor/running.js";
import { bannerOf, isJournal } from "../../../scripts/cli/start-banner.js";
import { unwrap } from "../../cluster/nats-server/support.js";

const none = () => [];
const cluster = {
  natsUrl: "nats://client:s3cret@127.0.0.1:4222",
  pageUrl: "http://127.0.0.1:8220/?token=s3cret",
  dataDir: "/var/lib/foreshard/data",
  ...{ startedInMs: 1, streamCopies: 1, closedTables: [] },
  ...{ nodes: none, routers: none, control: none, natsServers: none },
} as unknown as RunningCluster;

describe("the banner of foreshard-start", () => {
  const defaults = unwrap(decodeOptions({}));

  it("shows the complete addresses of a single machine", () => {
    const banner = bannerOf(cluster, defaults, false);
    assert.ok(banner.includes(`nats     ${cluster.natsUrl}`) && banner.includes(`page     ${cluster.pageUrl}`), banner);
  });

  it("has no secret on one of several machines or in the journal, and says where they are", () => {
    for (const banner of [
      bannerOf(cluster, { ...defaults, machine: "east" }, false),
      bannerOf(cluster, defaults, true),
    ]) {
      assert.doesNotMatch(banner, /s3cret/);
      assert.match(banner, /nats:\/\/127.0.0.1:4222.*127.0.0.1:8220.*data\/connection.json/s);
    }
  });

  it("recognizes the journal only if the output still goes there", () => {
    const { dev, ino } = fstatSync(1, { bigint: true });
    assert.deepEqual([isJournal(1, `${dev}:${ino}`), isJournal(1, `${dev}:${ino + 1n}`)], [true, false]);
  });
});
