// A supervisor's part in logins. Any supervisor admits users and tenant credentials, tells hosts who has each seat, and
// closes the connections that the directory no longer allows.
// A login reads the directory first, so a changed password holds at once. Only if JetStream does not answer is the
// last known directory used.

import { setTimeout as pause } from "node:timers/promises";
import type { Subscription } from "nats";
import { minClusterVersion } from "../../src/base/config/versions.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isTenantUser, sessionName } from "../../src/base/names/users.js";
import type { EngineAccess } from "../nats-server/access.js";
import { seatLimits } from "../nats-server/accounts.js";
import { monitorOf } from "../nats-server/credentials.js";
import { type TenantKeys, tenantKeysOf } from "../nats-server/tenant-keys.js";
import { mappingsOf, permissionsOfUser } from "../nats-server/users.js";
import type { Log } from "../platform/log.js";
import { clientSubjects, seatAccount } from "../runtime/client-subjects.js";
import type { Connection } from "../runtime/connection.js";
import type { Inbox } from "../runtime/inbox.js";
import { type SeatTable, tableTtlMs } from "../runtime/seat-users.js";
import { type Login, serveCallout } from "./callout.js";
import { type Circumstances, type Directory, hashOf, importedKeys, limitsOf, type User } from "./directory.js";
import { openSessions, type Sessions } from "./sessions.js";
import { type DirectoryStore, openStore } from "./store.js";
import { admitTenant } from "./tenants.js";
import { sharedRuns, takeTurns } from "./turns.js";
import { adoptUsers, deleteUsersFile, readUsersFile, type UsersFile } from "./users-file.js";

export interface LoginPorts {
  readonly access: EngineAccess;
  readonly connection: Connection;
  readonly inbox: Inbox;
  /** The data folder. */
  readonly path: string;
  readonly options: { readonly machine?: string | undefined; readonly users: readonly { readonly user: string }[] };
  readonly log: Log;
}

export interface Change {
  step(directory: Directory, given: Circumstances): Result<Directory>;
  readonly timeoutMs: number;
  readonly needsSeats?: boolean;
}

const sweepEveryMs = tableTtlMs / 6;
/** The server waits two seconds for the answer to a login. */
const loginReadMs = 700;
const adoptionMs = 60_000;
export const notUpgraded = fail("NOT_POSSIBLE", "this needs cluster version 4; see: foreshard upgrade status");
const wrongLogin = "wrong user or password";

/** Undefined on someone else's servers, whose own auth callout may carry the passwords of their users. */
export async function openLogins(ports: LoginPorts): Promise<Result<Logins | undefined>> {
  const { access, inbox, path, options, log } = ports;
  const secret = access.inner.keeper.pass;
  if (secret === undefined || (access.source === "external" && options.machine === undefined)) return ok(undefined);
  const file = access.source === "external" ? ok(undefined) : await readUsersFile(path);
  if (!file.ok) return file;
  const store = await openStore({
    inbox,
    dataDir: path,
    copies: access.copies,
    log,
    onChange: () => logins.announce(),
  });
  const logins: Logins = new Logins(ports, secret, store, file.value);
  return ok(logins);
}

export class Logins {
  readonly tenantKeys: TenantKeys;
  private readonly sessions: Sessions;
  private readonly stopCallout: () => void;
  private readonly inTurn = takeTurns();
  /** By seat, for users whose connections must be counted. */
  private readonly loginTurns = new Map<number, ReturnType<typeof takeTurns>>();
  private readonly answerHosts = sharedRuns(() => {
    this.announce();
    return this.current();
  });
  private questions: Subscription | undefined;
  private timer: NodeJS.Timeout | undefined;
  private clusterVersion: (() => number) | undefined;
  private mayHaveUsersFile: boolean;
  private isClosed = false;

  constructor(
    private readonly ports: LoginPorts,
    secret: string,
    readonly store: DirectoryStore,
    /** Defined until its users are in the directory. */
    private unadopted: UsersFile | undefined,
  ) {
    this.mayHaveUsersFile = ports.access.source !== "external";
    this.tenantKeys = tenantKeysOf(secret);
    this.sessions = openSessions({ ...ports.access.inner.keeper, ...monitorOf(secret) });
    this.stopCallout = serveCallout(ports.connection, secret, (login) => this.decide(login), ports.log);
    this.announce();
  }

  /** Whether no release before 0.4 can run in the cluster any more. */
  get isUpgraded(): boolean {
    return (this.clusterVersion?.() ?? 0) >= minClusterVersion;
  }

  /** Call once JetStream is available, and the data folder is known to belong to this cluster. */
  async start(clusterVersion: () => number): Promise<Result<void>> {
    this.clusterVersion = clusterVersion;
    const file = this.unadopted;
    if (file !== undefined) {
      const given = await this.circumstances(true);
      const adopted = await this.store.update((known) => adoptUsers(known, file, !this.isUpgraded, given), adoptionMs);
      if (!adopted.ok) return adopted;
      this.unadopted = undefined;
    }
    const clash = this.store.known().users.find(({ user }) => this.configured.includes(user))?.user;
    if (clash !== undefined)
      return fail("CONFIG", `${clash} is both in the options and an added user: start without it, and remove one`);
    void this.maintain();
    return ok(undefined);
  }

  change({ step, timeoutMs, needsSeats = false }: Change): Promise<Result<Directory>> {
    const endMs = performance.now() + timeoutMs;
    return this.inTurn(async () => {
      const supported = this.isUpgraded ? await this.sessions.connect() : notUpgraded;
      if (!supported.ok) return supported;
      const given = await this.circumstances(needsSeats);
      return this.store.update((known) => step(known, given), endMs - performance.now());
    });
  }

  /** Closes the connections of these seats that are not allowed, and returns the seats that are certainly empty. */
  sweep(seats: readonly number[]): Promise<ReadonlySet<number>> {
    return this.sessions.sweep(seats, this.store.read);
  }

  /** Tells the hosts who has each seat. */
  announce(): void {
    const { connection } = this.ports;
    const directory = this.store.known();
    if (directory.revision === 0 || this.isClosed || !connection.isUp()) return;
    this.questions ??= connection.subscribe(clientSubjects.seats, ({ subject }) => {
      if (subject !== clientSubjects.seatTable) void this.answerHosts();
    });
    connection.publish(clientSubjects.seatTable, Buffer.from(JSON.stringify(seatTableOf(directory))));
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    this.stopCallout();
    if (!this.ports.connection.nats.isClosed()) this.questions?.unsubscribe();
    await this.sessions.close();
  }

  private get configured(): readonly string[] {
    return this.ports.access.source === "external" ? [] : this.ports.options.users.map(({ user }) => user);
  }

  private async circumstances(needsSeats: boolean): Promise<Circumstances> {
    const vacated = needsSeats ? Object.keys((await this.current()).vacatedMs).map(Number) : [];
    return { emptySeats: await this.sweep(vacated), nowMs: Date.now(), configured: this.configured };
  }

  private async current(): Promise<Directory> {
    await Promise.race([this.store.read(), pause(loginReadMs, undefined, { ref: false })]);
    return this.store.known();
  }

  private async maintain(): Promise<void> {
    try {
      await this.store.update(ok, loginReadMs);
      this.announce();
      if (this.isUpgraded && this.mayHaveUsersFile) {
        await this.inTurn(() => deleteUsersFile(this.ports.path));
        this.mayHaveUsersFile = false;
      }
      const { users, vacatedMs } = this.store.known();
      await this.sweep([...new Set([...users.map(({ seat }) => seat), ...Object.keys(vacatedMs).map(Number)])]);
    } catch (error) {
      this.ports.log("warn", "loginsNotMaintained", { why: String(error) });
    }
    if (!this.isClosed) this.timer = setTimeout(() => this.maintain(), sweepEveryMs).unref();
  }

  private async decide(login: Login): Promise<void> {
    const { user: name, pass } = login;
    if (isTenantUser(name))
      return login.answer(
        (await this.isTenantPassword(name, pass)) ? await admitTenant(this.ports.inbox, name) : wrongLogin,
      );
    // A rejection would make some clients give up.
    while (this.unadopted !== undefined && performance.now() < login.deadlineMs) await pause(20);
    const user = (await this.current()).users.find((one) => one.user === name);
    // The time of the comparison can reveal only the hash, which is not secret.
    return user?.hash === hashOf(pass) ? this.admit(user, login) : login.answer(wrongLogin);
  }

  private async isTenantPassword(user: string, pass: string): Promise<boolean> {
    const accepts = (directory: Directory): boolean => {
      const imported = importedKeys(directory, this.tenantKeys.publicKey, Date.now()).map(({ key }) => key);
      return this.tenantKeys.accepts(user, pass, imported);
    };
    return accepts(this.store.known()) || accepts(await this.current());
  }

  private admit(user: User, login: Login): Promise<void> {
    const { seat } = user;
    const name = sessionName(user.user, user.rotatedMs);
    const admission = { account: seatAccount(seat), name, ...permissionsOfUser(user) };
    const { maxConnections } = limitsOf(user);
    if (maxConnections === seatLimits(seat).maxConnections) return login.answer(admission);
    const inTurn = this.loginTurns.get(seat) ?? takeTurns();
    this.loginTurns.set(seat, inTurn);
    return inTurn(async () => {
      if (performance.now() > login.deadlineMs) return;
      const isFull = (await this.sessions.count(seat)) >= maxConnections;
      await login.answer(isFull ? `${user.user} has reached its limit of ${maxConnections} connections` : admission);
      // The next count must include this connection.
      await this.ports.connection.nats.flush();
    });
  }
}

function seatTableOf({ revision, users }: Directory): SeatTable {
  const seated = (user: User) => ({
    user: user.user,
    mappings: mappingsOf(user),
    maxBytes: user.limits.maxPayloadBytes,
  });
  return { revision, seats: Object.fromEntries(users.map((user) => [seatAccount(user.seat), seated(user)])) };
}
