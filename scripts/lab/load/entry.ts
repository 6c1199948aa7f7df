// Entry point of a load generator process, which executes its parent's commands against one system.

import { Generator } from "./generator.js";
import type { GeneratorCommand, Outcome, Reply } from "./messages.js";
import { foreshardCaller } from "./peers/foreshard.js";
import { answerEchoes, echoCaller, jetstreamCaller } from "./peers/nats.js";
import type { Caller, PeerAddress } from "./peers/peer.js";
import { redisCaller } from "./peers/redis.js";
import { emptySecond, note, type Second } from "./second.js";

let generator: Generator | undefined;
let stops = 0;

async function open(address: PeerAddress): Promise<Caller> {
  switch (address.kind) {
    case "foreshard":
      return foreshardCaller(address);
    case "redis":
      return redisCaller(address);
    case "postgres":
      return (await import("./peers/postgres-standbys.js")).postgresCaller(address);
    case "etcd":
      return (await import("./peers/etcd.js")).etcdCaller(address);
    case "jetstream":
      return jetstreamCaller(address);
    case "echo":
      return echoCaller(address);
  }
}

async function run(order: Extract<GeneratorCommand, { kind: "run" }>): Promise<Outcome> {
  const beganMs = performance.now() + order.warmMs;
  const endMs = beganMs + (order.runMs ?? Number.POSITIVE_INFINITY);
  const stopsBefore = stops;
  const seconds = new Map<number, Second>();
  let failed = 0;
  let firstFailure: string | undefined;
  let cpuBefore = process.cpuUsage();
  const counting = setTimeout(() => {
    cpuBefore = process.cpuUsage();
  }, order.warmMs);
  await connected().run(
    order,
    () => performance.now() < endMs && stops === stopsBefore,
    (answer) => {
      if (answer.ending !== "ok") failed++;
      firstFailure ??= answer.why;
      if (answer.askedMs < beganMs) return;
      const at = Math.floor((performance.timeOrigin + answer.askedMs) / 1000);
      const second = seconds.get(at) ?? emptySecond(at);
      seconds.set(at, second);
      note(second, answer);
    },
  );
  clearTimeout(counting);
  const { user, system } = process.cpuUsage(cpuBefore);
  const cpuMs = (user + system) / 1000;
  return { seconds: [...seconds.values()], failed, ...(firstFailure === undefined ? {} : { firstFailure }), cpuMs };
}

function connected(): Generator {
  if (generator === undefined) throw new Error("not connected");
  return generator;
}

type ReplyBody<R = Reply> = R extends Reply ? Omit<R, "id"> : never;

async function execute(order: GeneratorCommand): Promise<ReplyBody> {
  switch (order.kind) {
    case "connect":
      generator = new Generator([await open(order.address)], order.valueBytes, order.deadlineMs);
      break;
    case "echo":
      await answerEchoes(order.url, order.valueBytes);
      break;
    case "load":
      await connected().load(order.from, order.to, order.isOwn === true);
      break;
    case "run":
      return { kind: "ran", outcome: await run(order) };
    case "stop":
      stops++;
      break;
    case "readBack":
      return { kind: "readBack", ...(await connected().readBack()) };
  }
  return { kind: "done" };
}

process.on("message", ({ id, order }: { readonly id: number; readonly order: GeneratorCommand }) => {
  execute(order).then(
    (reply) => process.send?.({ id, ...reply }),
    (error: unknown) => process.send?.({ id, kind: "failed", why: String(error) }),
  );
});
process.on("disconnect", () => process.exit(0));
