// Bugs in bulk loads, and in the journal from which a continuous backup derives commit times.

import { pack } from "../../../src/base/kernel/msgpack.js";
import { decodeJournalPage, type JournalEntry } from "../../../src/data/fragment/journal.js";
import { type Mutant, onEffects, replied } from "./tools.js";

export const restoring: readonly Mutant[] = [
  {
    name: "tornRestore",
    what: "a continuous backup dates each part of a transaction by its own fragment, so a restore can cut it",
    seconds: 4,
    features: ["transactions", "pitr"],
    tamper: onJournal((entry) => ({ ...entry, events: entry.events.filter(([kind]) => kind === "row") })),
  },
  {
    name: "restoreKeepsDeletedRows",
    what: "a continuous backup misses deletions",
    seconds: 4,
    features: ["pitr"],
    tamper: onJournal((entry) => ({ ...entry, events: entry.events.filter((event) => event.at(3) !== null) })),
  },
  {
    name: "loadWithoutFiles",
    what: "a replica reports the files of a bulk load as durable, although it has not attached them",
    seconds: 4,
    features: ["index"],
    files: true,
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "commit" || effect.files?.name.includes("-") !== true) return effect;
      const { files: _, ...rest } = effect;
      return rest;
    }),
  },
];

function onJournal(change: (entry: JournalEntry) => JournalEntry): NonNullable<Mutant["tamper"]> {
  const changePage = (bytes: Uint8Array): Uint8Array => {
    const page = decodeJournalPage(bytes);
    return page.ok ? pack({ ...page.value, entries: page.value.entries.map(change) }) : bytes;
  };
  return onEffects(
    "router",
    replied((body) => (Array.isArray(body.pages) ? { ...body, pages: body.pages.map(changePage) } : body)),
  );
}
