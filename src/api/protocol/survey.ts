// The leader's request to a primary for the keys at which a fragment's load lies. It goes to the node's peer subject.

import * as z from "zod";
import { decoderOf } from "../../base/kernel/decoder.js";
import type { Result } from "../../base/kernel/fault.js";
import { fieldsOf } from "../../base/kernel/fields.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { bytesSchema } from "../../control/ledger/event.js";
import { amount, count } from "./fields.js";

/** Keys of the maximum length still fit into one message. */
export const maxSurveyKeys = 480;
export const maxSurveyRanges = 64;

const request = z.object({
  kind: z.literal("survey"),
  fragment: count,
  /** In order, and within the fragment. */
  ranges: z.array(z.object({ from: bytesSchema, to: bytesSchema.optional() })).max(maxSurveyRanges),
  /** The load of interest is going on now. */
  isPresent: z.boolean(),
  /** The rows are read if fewer requests have been sampled, or if `readsRows` is set. */
  minKeys: count,
  readsRows: z.boolean(),
  withinMs: amount,
});
export type SurveyRequest = Immutable<z.output<typeof request>>;

const survey = z.object({
  /** Sorted. Each stands for an equal share of the load, so a hot key is repeated. */
  keys: z.array(bytesSchema).max(maxSurveyKeys),
  source: z.enum(["requests", "peak", "rows"]),
  /** The rows in the ranges, if they were read. */
  rows: count.optional(),
});
export type Survey = Immutable<z.output<typeof survey>>;

export function isSurveyRequest(body: unknown): boolean {
  return fieldsOf(body).kind === "survey";
}

export const decodeSurveyRequest: (body: unknown) => Result<SurveyRequest> = decoderOf(request, "a survey request");
export const decodeSurvey: (body: unknown) => Result<Survey> = decoderOf(survey, "a survey");
