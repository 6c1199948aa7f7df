// Connects the real client library to the simulated network, with the permissions that NATS would enforce.

import { createRouter, routerActorId } from "../../../actors/router.js";
import { type Call, createCall, type Fields } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import type { AddUserOptions } from "../../../cluster/client/index.js";
import { retryingAsk } from "../../../cluster/client/retrying-ask.js";
import { mappingsOf, publishOf } from "../../../cluster/nats-server/users.js";
import { tenantUserOf } from "../../../src/api/tenant/credential.js";
import type { AskOutcome } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { Kernel, type Outward } from "../../../src/base/kernel/kernel.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Session, TenantSession } from "../../../tools/lab/workload/environment.js";
import { plainCall } from "../../../tools/lab/workload/plain-call.js";
import { type Alarm, epochMs } from "../clock.js";
import { matches } from "../network.js";
import { tapped } from "../tap.js";
import type { World } from "../world.js";
import type { VirtualTime } from "./virtual-time.js";

export class Sessions {
  private readonly grants = new Map<string, readonly string[]>();
  private readonly mappings = new Map<string, Readonly<Record<string, string>>>();
  private readonly requestIds = new Map<unknown, string>();
  private opened = 0;

  constructor(
    private readonly world: World,
    private readonly time: VirtualTime,
    private readonly hash: Hash,
  ) {}

  addUser({ user, role, tables = ["*"], reads = [] }: AddUserOptions): void {
    const grant = { role, tables: [...tables], reads: [...reads] };
    this.grants.set(user, publishOf(grant));
    this.mappings.set(user, mappingsOf(grant));
  }

  plain(user = "client"): Call {
    const host = this.newHost(user);
    return plainCall(
      (subject, body, timeoutMs) =>
        new Promise((resolve) =>
          this.ask(user, host, subject, this.stable(body), timeoutMs, this.time.waking(resolve)),
        ),
    );
  }

  /** Issues the credential as a supervisor would. The simulated network has no passwords. */
  async tenant(tenant: string, ttlMs = 86_400_000): Promise<TenantSession> {
    const { revokedAtMs } = await this.plain()(subjects.cluster("tenantRevocation"), { tenant });
    const id = `credential-${this.opened}`;
    const claims = { tenant, id, issuedAtMs: Number(revokedAtMs) + 1, expiresAtMs: Date.now() + ttlMs };
    const host = this.newHost(tenantUserOf({ ...claims, role: "writer", tables: [] }));
    const ask = retryingAsk({
      send: (subject, body, timeoutMs, done) =>
        this.world.network.ask(host, subject, this.stable(body), timeoutMs, this.time.waking(done)),
      obstacle: () => undefined,
    });
    const exit = async (): Promise<void> => undefined;
    return { client: createClient(createCall(ask), exit), exit, id };
  }

  library(user = "client"): Session {
    const { world } = this;
    const { clock, network } = world;
    const host = this.newHost(user);
    const waiting = new Map<unknown, (answer: unknown) => void>();
    const alarms = new Map<string, Alarm>();
    let isAlive = true;
    let requests = 0;
    const perform = (actor: string, effect: Outward): void => {
      if (effect.kind === "publish") network.publish(host, effect.subject, effect.body);
      if (effect.kind === "wake" || effect.kind === "unwake")
        Object.assign(alarms.get(effect.name) ?? {}, { cancelled: true });
      if (effect.kind === "wake")
        alarms.set(
          effect.name,
          clock.after(effect.afterMs, () => kernel.deliver(actor, { kind: "woke", name: effect.name })),
        );
      if (effect.kind !== "ask") return;
      const { subject, body, timeoutMs, ticket } = effect;
      const done = (outcome: AskOutcome): void => kernel.deliver(actor, { kind: "answered", ticket, outcome });
      this.ask(user, host, subject, body, timeoutMs, done);
    };
    const kernel: Kernel = new Kernel(
      {
        nowMs: () => clock.nowMs,
        wallMs: () => epochMs + clock.nowMs,
        perform,
        reply({ reply }, body) {
          waiting.get(reply)?.(body);
          waiting.delete(reply);
        },
        forget: () => undefined,
        crashed: () => undefined,
        scheduled: () => void clock.after(0.01, () => isAlive && kernel.run(Number.POSITIVE_INFINITY)),
      },
      world.random.fork(host),
    );
    const config = { id: `client-${host}`, partitions: 0, timing: world.options.shape.timing, reach: "edge" } as const;
    kernel.spawn(
      routerActorId,
      tapped(host, routerActorId, createRouter(config, { hash: this.hash }), world.tapsOf(host)),
    );
    kernel.deliver(routerActorId, { kind: "start" });
    const call = createCall((subject, body, done) => {
      waiting.set(++requests, this.time.waking(done));
      kernel.request(routerActorId, {
        kind: "request",
        subject,
        body: this.stable(body),
        from: { reply: requests },
        user: "",
      });
    });
    const exit = async (): Promise<void> => {
      isAlive = false;
    };
    return { client: createClient(call, async () => undefined), exit };
  }

  /** Like a NATS server, maps the subject and then checks the permission. */
  private ask(
    user: string,
    host: string,
    given: string,
    body: unknown,
    timeoutMs: number,
    done: (outcome: AskOutcome) => void,
  ): void {
    const { clock, network } = this.world;
    const subject = this.mappings.get(user)?.[given] ?? given;
    if (this.grants.get(user)?.some((pattern) => matches(pattern, subject)) ?? true)
      return network.ask(host, subject, body, timeoutMs, done);
    const denied = { fault: fault("FORBIDDEN", `this user may not publish on ${subject}`) };
    clock.after(network.transitMs(), () => done({ kind: "answer", body: denied }));
  }

  private newHost(user: string): string {
    const host = `app${++this.opened}`;
    this.world.network.users.set(host, user);
    return host;
  }

  /** The library's own request ids depend on the process, and would make two runs of a seed differ. */
  private stable(body: Fields): Fields {
    if (body.requestId === undefined) return body;
    const requestId = this.requestIds.get(body.requestId) ?? `request-${this.requestIds.size}`;
    this.requestIds.set(body.requestId, requestId);
    return { ...body, requestId };
  }
}
