// What both kinds of backup require of the place that they write to.

import { refusal } from "./faults.js";
import { storageOf } from "./storage/choice.js";
import { probeName } from "./storage/s3-probe.js";

/** A new volume has `lost+found`. The others are left by a backup that was killed before it had stored anything. */
const incidental = /^(lost\+found|incoming|lock(\.\d+.*)?|(continuous|checkpoint)\.json\.new)$/;

/** Creates the folder if necessary. Returns the names that keep it from being empty. */
export async function openDestination(folder: string): Promise<string[]> {
  await storageOf(folder).makeFolder(folder);
  const names = await storageOf(folder).list(folder);
  return names.filter((name) => !incidental.test(name) && !probeName.test(name));
}

export function notEmpty(folder: string, example: string): Error {
  return refusal(`${folder} is not empty: choose a new folder, because this one holds ${example}`);
}
