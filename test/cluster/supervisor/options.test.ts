import { deepStrictEqual, match, ok, strictEqual } from "node:assert";
import { readFile } from "node:fs/promises";
import * as fc from "fast-check";
import { nodeVersionError } from "../../../cluster/platform/version.js";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import { declaredOptions, hostSettingsOf, namedAsOptions } from "../../../src/api/options/derived.js";
import { faultOf, unwrap } from "../nats-server/support.js";

const bob = { user: "bob", pass: "long enough", publish: ["foreshard.query.>"] };

describe("the Node version", () => {
  it("must satisfy the package's minimum", async () => {
    const { engines } = JSON.parse(await readFile("package.json", "utf8")) as { engines: { node: string } };
    const oldest = engines.node.replace(">=", "");
    for (const good of [`${oldest}.0.0`, "26.15.1", "28.1.2"]) strictEqual(nodeVersionError(good), undefined, good);
    for (const old of ["8.17.0", "20.19.0", "24.16.0"])
      match(nodeVersionError(old) ?? "", new RegExp(`${oldest} or newer.*${old}`));
  });
});

describe("start options", () => {
  it("has the defaults stated in the help text", () => {
    const { nodes, routers, control, dataDir, durability, isolation, restart, port } = unwrap(decodeOptions({}));
    deepStrictEqual(
      { nodes, routers, control, dataDir, durability, isolation, restart, port },
      {
        nodes: 3,
        routers: 1,
        control: 2,
        dataDir: "./data",
        durability: "always",
        isolation: "threads",
        restart: "always",
        port: undefined,
      },
    );
  });

  it("reads command-line arguments and file values alike", () => {
    const words = decodeOptions({ nodes: "5", port: "4333", zones: "a, b", natsServers: "3" });
    const values = decodeOptions({ nodes: 5, port: 4333, zones: ["a", "b"], natsServers: 3 });
    deepStrictEqual(words, values);
    deepStrictEqual(unwrap(words).zones, ["a", "b"]);
  });

  it("warns about every option without a value in a file, and says what applies instead", () => {
    function warningsOf(file: Readonly<Record<string, unknown>>): string {
      const warnings: string[] = [];
      unwrap(namedAsOptions(file, (text) => warnings.push(text)));
      return warnings.join("\n");
    }
    for (const [name] of declaredOptions) match(warningsOf({ [name]: null }), new RegExp(`^${name} has no value, so`));
    match(warningsOf({ isolation: null }), /default.* \(threads\)/);
    match(warningsOf({ "tls-cert": null, isolatoin: null }), /^tlsCert .* \(no TLS\);.*\nthere is no option isolatoin/);
    deepStrictEqual(warningsOf({ isolation: "threads", port: 0, holdVersion: false }), "");
  });

  it("accepts common spellings of names, users and switches", () => {
    const { publish } = bob;
    const { users } = unwrap(decodeOptions({ users: [{ username: "bob", password: "long enough", publish }] }));
    deepStrictEqual(users, [bob]);
    deepStrictEqual(unwrap(decodeOptions({ pageActions: "yes", page: false })).page, "off");
    deepStrictEqual(unwrap(namedAsOptions({ "data-dir": "x", nats_servers: 3, logTo: "stderr", port: null })), {
      dataDir: "x",
      natsServers: 3,
      logTo: "stderr",
    });
    match(faultOf(namedAsOptions({ "data-dir": "x", dataDir: "y" })).message, /dataDir is specified twice/);
  });

  it("accepts a node range, and limits replicas to its minimum", () => {
    for (const nodes of ["2..6", " 2-6 "]) {
      const { nodes: least, mostNodes, replicas } = unwrap(decodeOptions({ nodes }));
      deepStrictEqual([least, mostNodes, replicas], [2, 6, 2]);
    }
    strictEqual(unwrap(decodeOptions({ nodes: "4..6" })).replicas, 3);
  });

  it("reads an interval in seconds and in milliseconds", () => {
    const intervals = ["1s", "0.5s", "250ms", 2000].map(
      (sampleInterval) => unwrap(decodeOptions({ sampleInterval })).sampleInterval,
    );
    deepStrictEqual(intervals, [1000, 500, 250, 2000]);
  });

  it("passes settings to hosts under the names that release 0.3 uses", () => {
    const given = { replicas: "2", userRate: "5", latencyObjective: "1s", parkedHours: "0" };
    const settings = hostSettingsOf(unwrap(decodeOptions(given)));
    const expected = {
      tableReplicas: 2,
      userPerSecond: 5,
      latencyObjectiveMs: 1000,
      parkedHours: 0,
    };
    deepStrictEqual(settings, { ...settings, ...expected, sampleIntervalMs: 10_000, loadHistoryDays: 30 });
    ok(!("userPerSecond" in hostSettingsOf(unwrap(decodeOptions({ userRate: 0 })))));
  });

  it("reads log retention as a size, a time or both", () => {
    deepStrictEqual(
      ["30m", "30M", "7 days, 1GiB"].map((logRetention) => unwrap(decodeOptions({ logRetention })).logRetention),
      [{ ms: 1_800_000 }, { bytes: 30e6 }, { ms: 604_800_000, bytes: 2 ** 30 }],
    );
  });

  const wrong: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ lease: "1s" }, /lease must be from 1500ms to 30s/],
    [{ logRetention: "1MiB" }, /logRetention.* at least 16MiB/],
    [{ logRetention: "86400000" }, /such as 20GiB,24h/],
    [{ logRetention: "1h,2h" }, /or both/],
    [{ logRetention: "1h", nats: "nats://h" }, /logRetention needs a size/],
    [{ copyFloor: 9, copyCeiling: 8 }, /floor.* above.* ceiling/],
    [{ traces: "collector:4318" }, /traces.* http:\/\/127.0.0.1:4318/],
    [{ traces: true }, /traces must be the address/],
    [{ copyCeiling: "fast" }, /copyCeiling.* whole number/],
    [{ nodes: "0" }, /nodes.* 1 to 64/],
    [{ nodes: "three" }, /nodes.* whole number/],
    [{ nodes: "" }, /nodes/],
    [{ nodes: 2.5 }, /nodes.* whole number/],
    [{ nodes: null }, /nodes/],
    [{ port: 70_000 }, /port.* 0 to 65535/],
    [{ controlPartitions: 17 }, /controlPartitions.* 1 to 16/],
    [{ natsServers: 2 }, /natsServers must be 1 or 3/],
    [{ sampleInterval: "soon" }, /sampleInterval.* 100ms to 60s/],
    [{ sampleInterval: "5ms" }, /sampleInterval must be from 100ms/],
    [{ loadHistoryDays: 0 }, /loadHistoryDays.* 1 to 366/],
    [{ users: [{ user: "u", pass: "12345678", publish: [], group: "other" }] }, /group.* other than other/],
    [{ durability: "sometimes" }, /durability.* always or interval/],
    [{ isolation: "vm" }, /isolation.* threads or processes/],
    [{ zones: "a,,b" }, /zones must be names/],
    [{ zones: "a b" }, /zones must be names/],
    [{ machine: "east" }, /machine.* existing NATS cluster/],
    [{ machine: "e.t", nats: "nats://x" }, /machine must be a name/],
    [{ routers: 0 }, /routers.* at least 1/],
    [{ control: 0, nats: "nats://x" }, /control must be at least 1/],
    [{ zones: "a,b,c,d" }, /4 zones for nodes 3/],
    [{ nodes: 2, replicas: 3 }, /replicas is 3 with nodes 2/],
    [{ logGroups: 2, controlPartitions: 3 }, /control partition.* log group/],
    [{ creds: "x.json" }, /--nats URL/],
    [{ nats: "nats://h:1", natsServers: 3 }, /leave one out/],
    [{ nats: "nats://h:1", durability: "always" }, /set sync_interval/],
    [{ nats: "nats://h:1", port: 4222 }, /leave one out/],
    [{ natsAdvertise: "10.0.0.1" }, /natsAdvertise must be addresses as host:port/],
    [{ nats: "nats://h:1", routeAdvertise: "a:1,b:1,c:1" }, /leave one out/],
    [{ dataDir: "" }, /dataDir must not be empty/],
    [{ nods: 3 }, /no option nods.*--help/],
    [{ users: [{ user: "bob", pass: "long enough", publish: ["foreshard.log.>"] }] }, /below foreshard\.query/],
    [{ users: [{ user: "b b", pass: "long enough", publish: [] }] }, /must be a name/],
    [{ users: [bob, { user: "ann", publish: [] }] }, /^users: entry 2: pass is required/],
    [{ users: [{ ...bob, pass: 12345678 }] }, /^users: entry 1: pass .*double quotes/],
    [{ users: [{ user: "bob", pass: "long enough" }] }, /entry 1: publish is required/],
    [{ users: [{ ...bob, role: "writer" }] }, /entry 1 .*: role;.* user, pass, group, publish/],
    [{ users: ["bob"] }, /entry 1: expected an object/],
    [{ nodes: "6..2" }, /nodes is 6\.\.2.* minimum/],
    [{ nodes: "2..100" }, /nodes.* 1 to 64/],
    [{ nodes: "2..6", replicas: 3 }, /replicas is 3 with nodes 2\.\.6/],
    [{ nodes: "2..6", forecasters: 0 }, /enables autoscaling, but forecasters is 0/],
    [{ nodes: "2..6", machine: "east", nats: "nats://h" }, /set scaleCommand to start nodes/],
    [{ nodes: 3, scaleCommand: "./scale" }, /--nodes 2\.\.6/],
  ];
  for (const [chosen, words] of wrong) {
    it(`rejects ${JSON.stringify(chosen)} with a helpful message`, () => {
      const refused = faultOf(decodeOptions(chosen));
      strictEqual(refused.code, "CONFIG");
      match(refused.message, words);
    });
  }

  it("never throws on any input", async () => {
    await fc.assert(
      fc.property(
        fc.dictionary(fc.constantFrom("nodes", "port", "zones", "users", "durability", "replicas"), fc.anything()),
        (chosen) => {
          const decoded = decodeOptions(chosen);
          ok(decoded.ok || decoded.fault.message.length > 0);
        },
      ),
    );
  });
});
