// Parses Linux CPU lists, such as `0-3,8`.

/** The list in the text of `/proc/PID/status`. */
export function allowedCpusOf(status: string): string | undefined {
  return /^Cpus_allowed_list:\s*(\S+)/m.exec(status)?.[1];
}

export function includesCpu(list: string, cpu: number): boolean {
  return list.split(",").some((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return cpu >= first && cpu <= last;
  });
}
