// Performs the effects that move a replica's files between nodes and clients. The work is done by a thread with its own connection
// to NATS (`transfer-thread.ts`), which starts with the first transfer. Received files are verified on another, because
// that may wait for the disk.

import { join } from "node:path";
import type { Effect, FetchProgress } from "../../../src/base/kernel/effect.js";
import type { NodeStore, StoreFiles } from "../../store/node-store.js";
import { ModuleThreads } from "../../store/threads.js";
import type { NatsAddress } from "../nats-address.js";
import { offeredName } from "./protocol.js";
import type * as transferThread from "./transfer-thread.js";
import type * as verifierThread from "./verifier-thread.js";

export interface TransferHost {
  readonly node: string;
  readonly address: NatsAddress;
}

export class FileTransfers {
  private readonly thread = new ModuleThreads<typeof transferThread>("cluster/runtime/files/transfer-thread.js");
  private readonly verifier = new ModuleThreads<typeof verifierThread>("cluster/runtime/files/verifier-thread.js");
  private readonly setup: transferThread.Setup;

  constructor(
    private readonly store: NodeStore,
    private readonly files: StoreFiles,
    { node, address }: TransferHost,
  ) {
    this.setup = { node, address, dir: files.transfersDir, budget: files.budget };
  }

  /** The destination learns of any failure when it fetches. */
  offer({ name, rows }: Extract<Effect, { kind: "offerFiles" }>): void {
    const tell = (state: transferThread.OfferState) => this.thread.call("offer", { setup: this.setup, name, state });
    tell("pending").catch(() => undefined);
    this.store.snapshot((snapshot) => {
      const made = "code" in snapshot ? undefined : this.files.checkpoint(rows, offeredName(name));
      if (!("code" in snapshot)) snapshot.release();
      Promise.resolve(made)
        .then((result) => tell(result?.ok === true ? "ready" : "failed"))
        .catch(() => undefined);
    });
  }

  async fetch({ source, name, maxBytes }: Extract<Effect, { kind: "fetchFiles" }>): Promise<FetchProgress> {
    try {
      const progress = await this.thread.call("fetch", { setup: this.setup, source, name, maxBytes });
      if ("failure" in progress || progress.bytes < progress.totalBytes) return progress;
      await this.verify("verify", name);
      return progress;
    } catch (error) {
      this.thread.call("discard", name).catch(() => undefined);
      return { failure: error instanceof Error ? error.message : String(error) };
    }
  }

  /** The client learns of any failure when it sends. */
  accept(name: string): void {
    this.thread
      .call("receive", { setup: this.setup, name })
      .then((isNew) => (isNew ? this.verify("verifyUpload", name) : undefined))
      .catch(() => this.thread.call("discard", name))
      .catch(() => undefined);
  }

  isReceived(name: string): Promise<boolean> {
    return this.thread.call("isReceived", name).catch(() => false);
  }

  /** The store takes these files over, so they must not expire. */
  keep(name: string): void {
    this.thread.call("keep", name).catch(() => undefined);
  }

  async close(): Promise<void> {
    await Promise.all([this.thread.close(), this.verifier.close()]);
  }

  private async verify(how: keyof typeof verifierThread, name: string): Promise<void> {
    await this.verifier.call(how, join(this.setup.dir, name));
    await this.thread.call("verified", name);
  }
}
