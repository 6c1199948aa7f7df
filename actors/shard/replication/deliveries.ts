// Delays the messages of the log subscription while the rows that their records replace are being loaded.
// - Messages keep their order and are handled in separate steps, so the replica merely sees a slower subscription.
// - The rows of several records are loaded at once.
// - Beyond a size limit, waiting records are dropped. The newest stays, so the replica sees the gap and reads the log.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, type LogRecord, none } from "../../../src/base/kernel/effect.js";
import { forReplication, startLoad } from "../core/loading.js";
import { shardTuning } from "../tuning.js";
import { nextRecordPlan, recordsPlan } from "./apply.js";
import { $replication, type Delivery, type WithReplication } from "./state.js";

const { maxBytes, loadsAtOnce } = shardTuning.deliveries;
/** The memory of a waiting delivery, apart from its record. */
const overheadBytes = 512;

/** Calls `handle` after those of all earlier deliveries, and once `record` can be applied without the disk. */
export function deliverInOrder(
  state: WithReplication,
  record: LogRecord | undefined,
  context: Context,
  handle: Delivery["handle"],
): Effects {
  const { deliveries } = state[$replication];
  const delivery: Delivery = { record, bytes: overheadBytes + (record?.bytes.length ?? 0), status: "new", handle };
  if (deliveries.length < loadsAtOnce) load(state, delivery);
  if (deliveries.length === 0 && delivery.status === "ready") return handle(context);
  deliveries.push(delivery);
  if (deliveries.bytes > maxBytes)
    deliveries.takeWhere((other) => other !== delivery && other.record !== undefined && other.status === "new");
  return none;
}

export function onNextDelivery(state: WithReplication, context: Context): Effects {
  const { deliveries } = state[$replication];
  for (const delivery of deliveries.items.slice(0, loadsAtOnce)) if (delivery.status === "new") load(state, delivery);
  const [first] = deliveries.items;
  if (first?.status !== "ready") return none;
  deliveries.shift();
  const effects = first.handle(context);
  if (deliveries.length === 0) return effects;
  return [...effects, { kind: "tell", to: state.config.self, message: { kind: "nextDelivery" } }];
}

function load(state: WithReplication, delivery: Delivery): void {
  const { record } = delivery;
  delivery.status = "ready";
  if (record === undefined) return;
  const plan =
    state[$replication].deliveries.length === 0 ? nextRecordPlan(state, record) : recordsPlan(state, [record]);
  const isLoading = startLoad(state, plan, forReplication, (context) => {
    delivery.status = "ready";
    return onNextDelivery(state, context);
  });
  if (isLoading) delivery.status = "loading";
}
