// Injected bugs in moves: verification, handover, sparse replicas and removal of the source.

import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { metadataRange } from "../../../src/data/fragment/layout.js";
import { metadataWrite } from "../../../src/data/fragment/replica.js";
import { type Mutant, onEffects, onMessages, onRecords, replicaIn, rowWrites } from "./tools.js";

export const moving: readonly Mutant[] = [
  {
    name: "sourceGoesAtOnce",
    what: "the leader removes the source in the record that starts the move",
    seconds: 4,
    needs: ["move"],
    tamper: () =>
      onRecords((events) =>
        events.flatMap((event): readonly LedgerEvent[] => {
          if (event.kind !== "moveStarted" || event.move.strategy !== "log-shipping") return [event];
          const { fragment, from: node } = event.move;
          return [event, { kind: "replicasRemoved", replicas: [{ fragment, node }], cause: "move" }];
        }),
      ),
  },
  {
    name: "verificationSkipped",
    what: "a primary reports matching replicas without comparing them",
    seconds: 4,
    needs: ["move"],
    tamper: onEffects("node", (effect) => {
      if (effect.kind !== "ask" || !effect.subject.endsWith(".heartbeat")) return effect;
      const beat = effect.body as Heartbeat;
      const agree = [1, 2, 3, 4, 5, 6, 7].map((number) => `n${number}`);
      const statuses = beat.statuses.map((status) =>
        status.state === "serving" ? { ...status, verified: { lsn: status.lsn, agree, differ: [] } } : status,
      );
      return { ...effect, body: { ...beat, statuses } };
    }),
  },
  {
    name: "handOverUnfenced",
    what: "a demoted primary keeps writing, and the log accepts its appends",
    seconds: 4,
    needs: ["move", "copyOnWrite", "handOver"],
    prepare: (world) => {
      world.log.fenced = (_writer, { stream }) => !stream.startsWith("FORESHARD_LOG_");
    },
    tamper: () => {
      const primaries = new Set<string>();
      return onMessages("shard/", (message, { host, actor }) => {
        const assignment = message.assignment as { primary?: string } | undefined;
        if (message.kind !== "assign" || assignment === undefined) return message;
        const name = `${host} ${actor}`;
        if (assignment.primary === host) primaries.add(name);
        return assignment.primary !== host && primaries.has(name) ? undefined : message;
      })();
    },
  },
  {
    name: "pullOverwrites",
    what: "a sparse replica does not mark written rows, so a pull overwrites them with older values",
    firstSeed: 71,
    needs: ["copyOnWrite"],
    tamper: onEffects("shard/", (effect) =>
      effect.kind === "commit" ? { ...effect, writes: effect.writes.filter(({ key }) => key[0] !== markRoom) } : effect,
    ),
  },
  {
    name: "deletionComesBack",
    what: "a sparse replica does not mark deletions: a pull brings the deleted row back",
    firstSeed: 176,
    needs: ["copyOnWrite"],
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "commit") return effect;
      const deleted = new Set(
        rowWrites(effect.writes).flatMap(({ key, value }) => (value === undefined ? [nameOf(key)] : [])),
      );
      const unmarked = ({ key }: StoreWrite): boolean => key[0] === markRoom && deleted.has(nameOf(key));
      return { ...effect, writes: effect.writes.filter((write) => !unmarked(write)) };
    }),
  },
  {
    name: "missingIsAbsent",
    what: "a sparse replica loses pulled rows and reports them as absent",
    seconds: 4,
    needs: ["copyOnWrite"],
    tamper: () => {
      const lsnOf = new Map<string, number>();
      return onEffects("shard/", (effect, { host, actor }) => {
        const replica = effect.kind === "commit" ? replicaIn(effect.writes) : undefined;
        if (effect.kind !== "commit" || replica === undefined) return effect;
        const before = lsnOf.get(`${host} ${actor}`);
        lsnOf.set(`${host} ${actor}`, replica.lsn);
        // A record advances the LSN; a pull does not.
        const isPull = before === replica.lsn && replica.baseLsn > 0 && !replica.copying;
        return isPull ? { ...effect, writes: effect.writes.filter(({ key }) => key[0] !== 0x10) } : effect;
      })();
    },
  },
  {
    name: "sparseForgotten",
    what: "a sparse replica does not store its missing ranges, and appears complete after a restart",
    firstSeed: 298,
    needs: ["copyOnWrite"],
    tamper: onEffects("shard/", (effect) => {
      const replica = effect.kind === "commit" ? replicaIn(effect.writes) : undefined;
      if (effect.kind !== "commit" || replica === undefined || replica.missing.length === 0) return effect;
      const { value } = metadataWrite({ ...replica, missing: [] });
      const isOld = ({ key }: StoreWrite): boolean => key[0] === metadataRange.from[0];
      return { ...effect, writes: effect.writes.map((write) => (isOld(write) ? { key: write.key, value } : write)) };
    }),
  },
];

const markRoom = 0x05;

/** Table prefix and position of a row or mark. */
function nameOf(key: Uint8Array): string {
  return byteText(key.subarray(1));
}
