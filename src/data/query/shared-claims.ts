// Claims with several owners. A rebuild may find that existing rows have equal values, and then names them all.
// - The value stays claimed until its last owner has released it.
// - Only a rebuild adds an owner. Otherwise a row shares the value only if it released it in the same transaction, and
//   only with its earlier owners.
// - The claim's primary applies these rules, so they also hold for routers that know of only one owner.

import { type Bytes, byteText, emptyBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { Position, TableDef } from "../table/table.js";
import { claimantOf, freeFor, ownersIn, valueDocument } from "./claims.js";
import { decodeDocument, encodeDocument } from "./document.js";
import type { Document, WriteStep } from "./query.js";

interface Rows {
  read(position: Position): { readonly document: Bytes | undefined };
}

interface Claim {
  /** The owners before the transaction. */
  readonly stored: readonly Position[];
  owners: readonly Position[];
}

/** The document of a step that adds `owner` to a claim's owners instead of replacing them. */
export function sharingDocument(owner: Position): Document {
  return valueDocument(owner, []);
}

/** Rewrites those steps of a prepare that concern a claim with several owners, or that add an owner. */
export function withSharedClaims(
  { valuesOf }: Pick<TableDef, "valuesOf">,
  steps: readonly WriteStep[],
  rows: Rows,
): readonly WriteStep[] {
  if (valuesOf === undefined) return steps;
  const claims = new Map<string, Claim>();
  return steps.map((step) => {
    const row = claimantOf(step.condition);
    if (row === undefined) return step;
    const name = byteText(step.position);
    const claim = claims.get(name) ?? readClaim(rows, step.position);
    claims.set(name, claim);
    return rewrite(step, row, claim);
  });
}

function readClaim(rows: Rows, position: Position): Claim {
  const { document } = rows.read(position);
  const owners = document === undefined ? [] : ownersIn(decodeDocument(document));
  return { stored: owners, owners };
}

function rewrite(step: WriteStep, row: Position, claim: Claim): WriteStep {
  const { act, position } = step;
  const others = claim.owners.filter((owner) => !sameBytes(owner, row));
  const [first, ...rest] = others;
  if (first === undefined) {
    if (act !== "check") claim.owners = act === "delete" ? [] : [row];
    return step;
  }
  const isStored = (one: Position): boolean => claim.stored.some((owner) => sameBytes(owner, one));
  const wasOwner = isStored(row);
  const mayRetake = wasOwner && others.length === claim.owners.length && others.every(isStored);
  const conflict = { ...step, condition: freeFor(emptyBytes) };
  if (act === "check") return wasOwner ? { act, position, document: emptyBytes } : conflict;
  if (!(act === "delete" ? wasOwner : mayRetake || isSharing(step))) return conflict;
  if (act !== "delete") rest.push(row);
  claim.owners = [first, ...rest];
  const document = encodeDocument(valueDocument(first, rest));
  return document.ok ? { act: "put", position, document: document.value } : conflict;
}

function isSharing({ act, document }: WriteStep): boolean {
  return act === "put" && decodeDocument(document).others !== undefined;
}
