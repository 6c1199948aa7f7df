// Remembers where each client is connected, so that a transfer of files can open a connection of its own.

import type { NatsAddress } from "../runtime/nats-address.js";
import type { Client } from "./client.js";

export const connectedAddresses = new WeakMap<Client, NatsAddress>();
