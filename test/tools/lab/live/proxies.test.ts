import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert";
import { join } from "node:path";
import { connect, type JetStreamManager, type NatsConnection } from "nats";
import { until } from "../../../../cluster/nats-server/until.js";
import { ProxyNetwork } from "../../../../tools/lab/live/proxies.js";
import { healthyLink } from "../../../../tools/lab/live/proxy.js";
import { Bench } from "../../../cluster/nats-server/support.js";
import { hangMs } from "../../../hang.js";

const cut = Number.POSITIVE_INFINITY;

describe("live: three servers behind proxies", () => {
  const bench = new Bench();
  let wires: ProxyNetwork;
  let nats: NatsConnection;
  let manager: JetStreamManager;

  before(async () => {
    const dataDir = await bench.folder();
    wires = await ProxyNetwork.open(join(dataDir, "nats"), 3);
    const advertise = { advertise: wires.clientAddresses, routeAdvertise: wires.routeAddresses };
    const engine = await bench.engine({ servers: 3, ...advertise }, dataDir);
    deepStrictEqual(engine.coreServers, wires.clientAddresses);
    nats = await connect({ servers: [...engine.coreServers], ...engine.credentials.core, name: "n1" });
    manager = await nats.jetstreamManager({ timeout: 1_000 });
    // A healthy server may not be known to the others yet.
    const stream = { name: "WIRED", subjects: ["foreshard.wired"], num_replicas: 3 };
    const isMade = () =>
      manager.streams.add(stream).then(
        () => true,
        () => false,
      );
    ok(await until(isMade, hangMs, 100), "three servers never took a stream in three copies");
  });
  after(async () => {
    await nats.close();
    await bench.close();
    await wires.close();
  });

  async function lagging(): Promise<string[]> {
    const { cluster } = await manager.streams.info("WIRED");
    return (cluster?.replicas ?? []).filter(({ current }) => !current).map(({ name }) => name);
  }

  it("route all server and client connections through the proxies", async () => {
    const [known = []] = [nats.info?.connect_urls];
    deepStrictEqual(
      known.filter((address) => !wires.clientAddresses.includes(address)),
      [],
    );
    strictEqual([0, 1, 2].flatMap((at) => wires.connected(at)).filter((name) => name === "n1").length, 1);
    const pairs = () =>
      [0, 1, 2].flatMap((at) => wires.routed(at).map((from) => [from, `nats-${at}`].sort().join(" ")));
    const mesh = ["nats-0 nats-1", "nats-0 nats-2", "nats-1 nats-2"];
    const routes = () => [...new Set(pairs())].sort();
    // Two servers may discover each other only through the third, and a route has no name until its handshake.
    await until(() => routes().join() === mesh.join(), hangMs);
    deepStrictEqual(routes(), mesh);
  });

  it("a partitioned host gets no replies until the partition heals", async () => {
    wires.aroundHost("n1", { outMs: 0, backMs: cut });
    await rejects(nats.request("$JS.API.INFO", "", { timeout: 150 }));
    wires.calm();
    ok(
      await until(
        () =>
          nats.request("$JS.API.INFO", "", { timeout: 500 }).then(
            () => true,
            () => false,
          ),
        hangMs,
      ),
    );
    wires.aroundHost("n1", healthyLink);
    strictEqual(wires.drop("n1"), 1);
    ok(
      await until(
        () =>
          nats.request("$JS.API.INFO", "", { timeout: 500 }).then(
            () => true,
            () => false,
          ),
        hangMs,
      ),
    );
  });

  it("a partitioned server falls behind the other two and then catches up", async () => {
    const { cluster } = await manager.streams.info("WIRED");
    const victim = cluster?.replicas?.find(({ name }) => !wires.connected(indexOf(name)).includes("n1"))?.name ?? "";
    wires.aroundServer(indexOf(victim), { outboundMs: cut, inboundMs: cut });
    for (let at = 0; at < 20; at++) await nats.jetstream().publish("foreshard.wired", `${at}`, { timeout: hangMs });
    ok(await until(async () => (await lagging()).includes(victim), hangMs, 50), "it never fell behind");
    wires.calm();
    ok(await until(async () => (await lagging()).length === 0, hangMs, 50), "it never caught up");
  });
});

function indexOf(server: string): number {
  return Number(server.replace("nats-", ""));
}
