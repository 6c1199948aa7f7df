// Runs a command that issues a password. Whatever fails, the old password still works or the new one is shown.
// A password goes to its destination, and to standard error only if that fails.

import { constants } from "node:os";
import { type Client, FaultError, type UserLogin } from "../../cluster/client/index.js";
import { generatePassword } from "../../cluster/nats-server/credentials.js";
import { fault } from "../../src/base/kernel/fault.js";
import { jsonText, note, write, writeJson } from "./output.js";
import { openSecretFile, type SecretDestination, standardStream } from "./secret-destination.js";
import { type CommonOptions, withClient } from "./session.js";

export interface OutOptions extends CommonOptions {
  readonly out?: string;
}

/** `owner` names the login in the confirmation. */
export async function issueLogin<Login extends UserLogin>(
  options: OutOptions,
  owner: string,
  issue: (client: Client) => Promise<Login>,
): Promise<Login> {
  const { out, json } = options;
  const destination = out === undefined ? standardStream(1) : await openSecretFile(out);
  const login = await withClient(options, async (client) => {
    const issued = await issue(client);
    await deliver(issued, destination, options);
    return issued;
  }).finally(() => destination.close?.());
  const { path } = destination;
  if (path === undefined) return login;
  const usage = `foreshard … --url nats://${login.servers[0] ?? ""} --creds ${out}`;
  if (json === true) await writeJson({ user: login.user, file: path });
  else await write(`credentials of ${owner} written to ${path}: ${usage}\n`);
  return login;
}

async function deliver(login: UserLogin, destination: SecretDestination, { out, json }: OutOptions): Promise<void> {
  const printed = json === true ? jsonText(login) : `nats://${login.user}:${login.pass}@${login.servers[0] ?? ""}`;
  try {
    await destination.write(`${out === undefined ? printed : JSON.stringify(login, null, 2)}\n`);
  } catch (error) {
    const why = `the new password is in effect, but could not be written (${Object(error).message})`;
    throw new FaultError(fault("NOT_POSSIBLE", `${why}; save these credentials: ${JSON.stringify(login)}`));
  }
}

/** Draws the password here, so that it can be shown even if the reply never arrives. */
export async function withNewPassword(
  user: string,
  request: (chosen: { readonly pass?: string }) => Promise<UserLogin>,
): Promise<UserLogin> {
  const pass = generatePassword();
  const hint = `if the change was stored, the password of ${user} is ${pass}`;
  const interrupt = (signal: NodeJS.Signals): void => {
    note(`interrupted; ${hint}`);
    process.exit(128 + constants.signals[signal]);
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  try {
    return await request({ pass });
  } catch (error) {
    if (!(error instanceof FaultError)) throw error;
    // Releases before 0.5 reject the field.
    if (error.code === "BAD_REQUEST" && /\bpass\b/.test(error.message)) return request({});
    if (error.retry !== "ask") throw error;
    throw new FaultError(fault(error.code, `${error.message}; ${hint}`, error.detail));
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
  }
}
