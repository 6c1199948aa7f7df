// Revocations of tenant credentials. The first control partition stores them, and clients never receive them.
// - A revocation is stored under a digest of its tenant and credential id, so its size does not depend on theirs.
// - Expired revocations are removed when another is added, by that one's time, so that all views stay equal (I9).

import { sha256 } from "@noble/hashes/sha2.js";
import * as z from "zod";
import { toBase64Url } from "../../data/query/base64.js";

/** Allows for an issuer or a node whose clock differs from the leader's. */
export const clockMarginMs = 86_400_000;
/** Tenant credentials must not live longer, because their revocation may then be forgotten. */
export const maxCredentialLifetimeMs = 366 * 86_400_000;
/** At about 43 bytes each, these take five parts of a snapshot. */
export const maxRevocations = 50_000;
/** No single credential can be revoked beyond this total, which leaves room for revoking whole tenants. */
export const maxRevocationsById = 30_000;

export interface Revocation {
  /** Without a credential id, the revocation covers the credentials issued until this cluster time. */
  readonly atMs: number;
  /** All credentials that it covers have expired by this time. */
  readonly untilMs: number;
}

/** By `revocationKey`, in the order in which they were last revoked. */
export type Revocations = Map<string, Revocation>;

export interface Credential {
  readonly tenant: string;
  readonly id: string;
  readonly issuedAtMs: number;
}

/** 132 bits, in base 64. */
const keyLength = 22;
const utf8 = new TextEncoder();

export const revocationSchema = z.object({ key: z.string().length(keyLength), atMs: z.number(), untilMs: z.number() });

/** The most revocations in one request to import them, and so in one ledger record. */
export const revocationsPerImport = 1000;
export const savedRevocations = z
  .array(z.tuple([revocationSchema.shape.key, z.int().min(1)]))
  .max(revocationsPerImport);

export function revocationKey(tenant: string, id: string | undefined): string {
  const text = JSON.stringify([tenant, id ?? null]);
  return toBase64Url(sha256(utf8.encode(text))).slice(0, keyLength);
}

/** The view of the first control partition, built from the ledger. */
interface View {
  readonly revocations: Revocations;
}

export function isRevoked(view: View, { tenant, id, issuedAtMs }: Credential): boolean {
  if (view.revocations.size === 0) return false;
  const atMs = revokedAtMs(view, tenant);
  return (atMs > 0 && issuedAtMs <= atMs) || view.revocations.has(revocationKey(tenant, id));
}

/** When all credentials of the tenant were last revoked; 0 if never. Each revocation has a later time than the last. */
export function revokedAtMs({ revocations }: View, tenant: string): number {
  return revocations.get(revocationKey(tenant, undefined))?.atMs ?? 0;
}

/** The oldest revocations that may be forgotten at `nowMs`. */
export function expiredRevocations(revocations: Revocations, nowMs: number): readonly string[] {
  const keys: string[] = [];
  for (const [key, { untilMs }] of revocations) {
    if (untilMs >= nowMs) break;
    keys.push(key);
  }
  return keys;
}

export function addRevocation(revocations: Revocations, key: string, { atMs, untilMs }: Revocation): void {
  for (const expired of expiredRevocations(revocations, atMs)) revocations.delete(expired);
  revocations.delete(key);
  revocations.set(key, { atMs, untilMs });
}

export function revocationsWire(revocations: Revocations): unknown {
  return Array.from(revocations, ([key, { atMs, untilMs }]) => [key, atMs, untilMs]);
}

export const revocationsSchema = z
  .array(z.tuple([z.string(), z.number(), z.number()]))
  .default([])
  .transform((entries): Revocations => new Map(entries.map(([key, atMs, untilMs]) => [key, { atMs, untilMs }])));
