// The names of machines.

/** The `--machine` prefix of a host's name, or "". */
export function machineOf(hostId: string): string {
  return hostId.replace(/-?[a-z]\d+$/, "");
}
