// Derives the types, the decoder, the flags and the host settings from the declarations of the start options.

import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Fields } from "../../base/kernel/fields.js";
import { type Declaration, declarations } from "./declarations.js";
import { userOptionError } from "./users.js";
import type { ValueType } from "./value-types.js";

type Declared = typeof declarations;
type ValueOf<D> = D extends { readonly type: ValueType<infer T> } ? T : never;
type AlwaysSet = { readonly default: unknown } | { readonly type: { readonly absent: unknown } };

export type OptionValues = {
  readonly [N in keyof Declared as Declared[N] extends AlwaysSet ? N : never]: ValueOf<Declared[N]>;
} & {
  readonly [N in keyof Declared as Declared[N] extends AlwaysSet ? never : N]?: ValueOf<Declared[N]> | undefined;
};

type SettingOf<D> = D extends { readonly setting: infer S extends string } ? S : never;

/** The options that reach hosts and actors. Each may be absent, because the supervisor may be of an older release. */
export type HostSettings = {
  readonly [N in keyof Declared as SettingOf<Declared[N]>]?: NonNullable<ValueOf<Declared[N]>>;
};

export const declaredOptions: readonly (readonly [name: string, Declaration])[] = Object.entries(declarations);

/** Decodes each option on its own, and reports all that are invalid. */
export function decodeValues(given: Fields): Result<OptionValues> {
  const values: Record<string, unknown> = {};
  const errors: string[] = [];
  for (const [name, { type, default: fallback }] of declaredOptions) {
    const written = given[name] === undefined ? fallback : given[name];
    const decoded = written === undefined ? undefined : type.decoder.safeParse(written);
    for (const issue of decoded?.error?.issues ?? []) errors.push(userOptionError(issue) ?? `${name} ${issue.message}`);
    values[name] = decoded?.data ?? type.absent;
  }
  const unknown = Object.keys(given).filter((name) => !Object.hasOwn(declarations, name));
  if (unknown.length > 0) errors.push(`there is no option ${unknown.join(", ")}: see --help`);
  return errors.length > 0 ? fail("CONFIG", errors.join("; ")) : ok(values as OptionValues);
}

export function hostSettingsOf(options: OptionValues): HostSettings {
  const values: Fields = options;
  return Object.fromEntries(
    declaredOptions.flatMap(([name, { setting }]) =>
      setting === undefined || values[name] === undefined ? [] : [[setting, values[name]]],
    ),
  );
}

export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** The help text with the default, without Markdown. */
export function describeOption({ help, default: value, defaultText = value?.toString() }: Declaration): string {
  return (defaultText === undefined ? help : `${help} (default: ${defaultText})`).replaceAll("`", "");
}

/** Normalises the keys of a configuration file: `data-dir`, `dataDir` and `data_dir` are equivalent. */
export function namedAsOptions({ $schema: _, ...given }: Fields, warn?: (text: string) => void): Result<Fields> {
  const named: Record<string, unknown> = {};
  for (const [spelt, value] of Object.entries(given)) {
    const name = spelt.replace(/^--/, "").replace(/[-_]+([A-Za-z0-9])/g, (_, letter: string) => letter.toUpperCase());
    if (Object.hasOwn(named, name)) return fail("CONFIG", `${name} is specified twice`);
    // A key without a value is accepted for compatibility, although it is often the remains of a failed template.
    if (value !== null) named[name] = value;
    else warn?.(emptyOptionWarning(name));
  }
  return ok(named);
}

function emptyOptionWarning(name: string): string {
  const [, option] = declaredOptions.find(([known]) => known === name) ?? [];
  if (option === undefined) return `there is no option ${name}; remove it`;
  const fallback = option.defaultText ?? option.default?.toString();
  const effect =
    fallback === undefined ? "so it is not set" : `so its default applies (${fallback.replaceAll("`", "")})`;
  return `${name} has no value, ${effect}; give it one, or remove it`;
}
