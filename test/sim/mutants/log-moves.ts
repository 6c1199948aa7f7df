// Injected bugs in the moves of logs between streams and in subscriptions to selected subjects.

import { segmentOfSubject } from "../../../src/base/names/subjects.js";
import { decodeRecord } from "../../../src/data/fragment/record.js";
import { testHash } from "../../hash.js";
import { type Mutant, onEffects } from "./tools.js";

export const logMoves: readonly Mutant[] = [
  {
    name: "segmentEndsUnfenced",
    what: "a primary reports the end of a log segment without storing the record that fences it",
    tamper: onEffects("shard/", (effect, { actor }) => {
      if (effect.kind !== "append") return effect;
      const record = decodeRecord(effect.bytes, testHash);
      if (!record.ok || record.value.kind !== "redirect") return effect;
      const outcome = { kind: "stored", seq: effect.expectedSeq + 1 };
      return { kind: "tell", to: actor, message: { kind: "appended", ticket: effect.ticket, outcome } };
    }),
  },
  {
    name: "movedLogUnfenced",
    what: "the log ignores the expected sequence in segments after the first",
    needs: ["leftBehind", "cutFromLog"],
    prepare: (world) => {
      world.log.fenced = (_writer, { subject }) => segmentOfSubject(subject) === 0;
    },
  },
  {
    name: "subscriptionNeverWidens",
    what: "a node does not subscribe to the subjects of a replica that it gains",
    tamper: onEffects("node", (effect) => (effect.kind === "refilter" ? undefined : effect)),
  },
];
