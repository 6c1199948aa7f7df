// Passes a `resize` request to the supervisor of the machine that it names.

import { faultIn } from "../../../actors/router/faults.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { inventoryQuestion, type SurveyPorts, survey } from "../peers/survey.js";
import type { Resizing } from "../resizing.js";
import type { SupervisorHandlers } from "./service.js";

const topic = "resize";

export function serveResize(ports: SurveyPorts, resizing: Resizing): SupervisorHandlers["resize"] {
  ports.peers.on(topic, async (body) => {
    const resized = await resizing.resize(Number(fieldsOf(body).nodes));
    return resized.ok ? resized.value : { fault: resized.fault };
  });
  return async ({ nodes, machine = "" }, grantedMs) => {
    const { machines } = await survey(ports, inventoryQuestion, grantedMs / 3);
    const target = machines.find(({ name }) => name === machine);
    if (target === undefined) {
      const names = machines.map(({ name }) => name).join(", ");
      const remedy = names === "" ? "this cluster has one machine, so leave it out" : `these answer: ${names}`;
      return fail(
        "NOT_FOUND",
        `${machine === "" ? "name a machine with --machine" : `there is no machine ${machine}`}; ${remedy}`,
      );
    }
    const reply = await ports.peers.ask(target.id, topic, { nodes }, grantedMs / 2);
    if (reply === undefined)
      return fail("UNKNOWN_OUTCOME", `${machine} did not answer; repeating the request is harmless`);
    const refused = faultIn(reply);
    return refused === undefined ? ok(fieldsOf(reply)) : { ok: false, fault: refused };
  };
}
