// The names that `--systems` accepts, and the pairs of systems that may be compared.

export const otherStores = ["postgres", "mongodb", "etcd", "kv"] as const;
export const defaultSystems: readonly string[] = ["foreshard", "foreshard-plain", ...otherStores];

export interface Variant {
  readonly natsServers: 1 | 3;
  readonly isPlain: boolean;
  /** Undefined for the working tree. */
  readonly commit: string | undefined;
}

/** Parses `foreshard[-1][-plain][@COMMIT]`. */
export function variantOf(name: string): Variant | undefined {
  const match = /^foreshard(-1)?(-plain)?(?:@(.+))?$/.exec(name);
  if (match === null) return undefined;
  return { natsServers: match[1] === undefined ? 3 : 1, isPlain: match[2] !== undefined, commit: match[3] };
}

/** The working tree is compared with other stores, with the same setup of a commit, and with its own library. */
export function isCompared(name: string, baseline: string): boolean {
  const variant = variantOf(name);
  if (variant === undefined || variant.commit !== undefined) return false;
  return variantOf(baseline) === undefined || baseline.startsWith(`${name}@`) || name === `${baseline}-plain`;
}
