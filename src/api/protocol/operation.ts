// Types for declaring cluster operations. See `operations.ts`.

import type { z } from "zod";
import type { Feature } from "../../base/config/versions.js";
import type { Fault } from "../../base/kernel/fault.js";
import type { Done, LeaderRequest } from "./admin.js";

/** Where an operation runs: on the receiving router, or on the component to which it is forwarded. */
export type Place = "router" | "leaders" | "forecaster" | "supervisor";

export interface Declared<S extends z.ZodRawShape = z.ZodRawShape> {
  /** One sentence for discovery and help. */
  readonly description: string;
  /** The command after `foreshard`; defaults to the operation's name. */
  readonly command?: string;
  /** Request fields besides `deadlineMs`. New operations should use `strictObject` to reject unknown ones. */
  readonly body: z.ZodObject<S>;
  /** Fields that a caller might expect, each with the reason for rejecting it and the remedy. */
  readonly rejects?: Readonly<Record<string, string>>;
  /** The reply's fields, for documentation. */
  readonly answer: string;
  /**
   * For operations that change the cluster or grant access: the request fields to audit with the caller and the result.
   * Never rows or passwords.
   */
  readonly audited?: readonly (keyof S & string)[];
  /** Every user of the cluster may call it, not only operators. */
  readonly isCommon?: boolean;
  /** The dashboard offers this operation. */
  readonly onPage?: boolean;
}

export interface Operation extends Declared {
  readonly place: Place;
}

export interface LeadersPart<S extends z.ZodRawShape> {
  /** The recipients: the leader responsible for the body's `table` or `move`, the first partition's, or all. */
  readonly leaders: "table" | "move" | "first" | "all";
  /** The features that a leader needs for fields that it would otherwise ignore. Each applies if the field is given and not false. */
  readonly fieldsRequire?: { readonly [Field in keyof S]?: Feature };
  /** The reply waits until every node that is up has applied the change. */
  readonly awaitsNodes?: boolean;
  /** The body of the client's answer; by default `{done: true}`. */
  toReply?(body: Body<S>, answers: readonly Done[]): object;
  /** Whether a rejection shows that an earlier attempt, whose reply was lost, succeeded. */
  wasDone?(why: Fault, body: Body<S>): boolean;
}
type Body<S extends z.ZodRawShape> = z.output<z.ZodObject<S>>;
export interface InOwnForm<S extends z.ZodRawShape> {
  /** Builds the request to the leader. `by` is the caller's client group. */
  asks(body: Body<S>, by: string): LeaderRequest;
}

export interface LeadersOperation extends Operation, LeadersPart<z.ZodRawShape>, Partial<InOwnForm<z.ZodRawShape>> {}

export function at<P extends Place, S extends z.ZodRawShape>(
  place: P,
  declared: Declared<S>,
): Declared<S> & { place: P } {
  return { ...declared, place };
}

export function atLeaders<S extends z.ZodRawShape>(
  declared: Declared<S> & LeadersPart<S>,
): Declared<S> & LeadersPart<S> & { place: "leaders" } {
  return { ...declared, place: "leaders" };
}

/** Declares a leader operation whose internal request differs from the client's. */
export function atLeadersAs<S extends z.ZodRawShape>(
  declared: Declared<S> & LeadersPart<S> & InOwnForm<S>,
): Declared<S> & LeadersPart<S> & InOwnForm<S> & { place: "leaders" } {
  return { ...declared, place: "leaders" };
}
