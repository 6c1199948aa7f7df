// The configuration of a NATS server, as `foreshard machines` generates it.

import { generateCredentials } from "../../../cluster/nats-server/credentials.js";
import { machineFiles, parseMachines } from "../../../cluster/nats-server/machines.js";
import { must } from "../../results.js";

export function generatedConfig() {
  const machines = must(parseMachines("a=127.0.0.1,b=127.0.0.2,c=127.0.0.3"));
  const ports = { port: 4222, routePort: 6222, monitorPort: 8222 };
  const options = { machines, ...ports, folder: "/data", maxFileBytes: 2 ** 30, durability: "always" } as const;
  return JSON.parse(
    machineFiles(options, generateCredentials()).find(({ path }) => path === "a/nats.conf")?.text ?? "",
  );
}
