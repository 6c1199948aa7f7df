import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { openConnection } from "../../../cluster/runtime/connection.js";
import { refused } from "../../results.js";
import { ScriptedServer } from "./scripted-server.js";

describe("a TLS alert about the client certificate", () => {
  const server = new ScriptedServer();
  const errorOf = (code: string, reason: string) => Object.assign(new Error(reason), { code, reason });

  /** A real server causes these two errors only in some attempts. */
  function failAtLogin(message: unknown): void {
    const { socket } = message as { socket: Socket };
    const write = (): boolean => {
      if (socket.destroyed) return false;
      socket.emit("error", errorOf("ERR_SSL_TLSV1_ALERT_UNKNOWN_CA", "unknown ca"));
      socket.destroy(errorOf("ECONNRESET", "reset"));
      return false;
    };
    socket.once("connect", () => Object.assign(socket, { write }));
  }
  before(() => subscribe("net.client.socket", failAtLogin));
  after(() => {
    unsubscribe("net.client.socket", failAtLogin);
    server.close();
  });

  it("is reported even if a reset follows it", async () => {
    const address = { servers: [await server.listen()], inboxPrefix: "_INBOX" };
    const opened = await openConnection({ address, name: "test", waitOnFirstConnect: false, retryTimeoutsMs: 0 });
    refused(opened, "CONFIG", /rejected the client certificate \(unknown ca\)/);
  });
});
