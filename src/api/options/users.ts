// Schema and validation messages for the client users in the start options.

import * as z from "zod";
import { isName } from "../../base/names/subjects.js";
import { reservedUsers } from "../../base/names/users.js";
import { otherGroup } from "../../prediction/load/group.js";

const nameRule = "must be a name (a letter, then letters, digits, _ or -)";
/** `missing` is the message for an absent field, `rule` for a value that is not a string. */
const field = (missing: string, rule: string) =>
  z.string({ error: ({ input }) => (input === undefined ? missing : rule) });

const user = z.strictObject({
  user: field("user is required", "user must be a string").refine(
    (name) => isName(name) && !reservedUsers.some((taken) => taken === name),
    { message: `a user ${nameRule} that is not reserved by the cluster` },
  ),
  pass: field("pass is required", "pass must be a string: put it in double quotes").min(8, {
    error: "pass must have at least 8 characters",
  }),
  /** Users of one group are one client group in load samples and forecasts. */
  group: z
    .string({ error: "group must be a string" })
    .refine((name) => isName(name) && name !== otherGroup, { message: `a group ${nameRule} other than ${otherGroup}` })
    .optional(),
  publish: z.array(
    z
      .string({ error: "publish must be a list of strings" })
      .regex(/^foreshard\.query\.([A-Za-z0-9_*-]+\.)*([A-Za-z0-9_*:,-]+|>)$/, {
        error: "publish must list subjects below foreshard.query, e.g. foreshard.query.orders.get",
      }),
    {
      error: ({ input }) =>
        input === undefined
          ? "publish is required: list the allowed subjects, e.g. foreshard.query.> for all"
          : "publish must be a list of subjects",
    },
  ),
});

export const userOptions = z.array(z.preprocess(asCommonlyNamed, user), {
  error: "must be a list of {user, pass, publish, group?}",
});

/** Accepts `username` and `password` as aliases. */
function asCommonlyNamed(given: unknown): unknown {
  if (typeof given !== "object" || given === null || Array.isArray(given)) return given;
  const { username, password, ...rest } = given as Readonly<Record<string, unknown>>;
  return {
    ...(username === undefined ? {} : { user: username }),
    ...(password === undefined ? {} : { pass: password }),
    ...rest,
  };
}

/** Describes a validation issue in an entry of `users`; undefined for any other issue. */
export function userOptionError({ path, code, message, ...issue }: z.core.$ZodIssue): string | undefined {
  const [at] = path;
  if (typeof at !== "number") return undefined;
  const known = Object.keys(user.shape).join(", ");
  if (code === "unrecognized_keys" && "keys" in issue)
    return `users: entry ${at + 1} has unknown fields: ${issue.keys.join(", ")}; valid fields are ${known}`;
  return `users: entry ${at + 1}: ${path.length === 1 ? `expected an object with ${known}` : message}`;
}
