// Divides the CPU time of a thread among the hosts that run in it, in proportion to the time that their actors take.
// Invariant: between two readings, the accounts together grow by the thread's CPU time.

export interface ThreadAccount {
  /** Adds time spent running this host's actors. */
  charge(ms: number): void;
  /** This host's cumulative part of `threadMs`, the thread's cumulative CPU time. */
  partOf(threadMs: number): number;
  /** The number of open accounts, including this one. */
  hosts(): number;
  close(): void;
}

export class ThreadAccounts {
  private readonly accounts = new Set<{ chargedMs: number; cpuMs: number }>();
  private dividedMs = 0;

  open(): ThreadAccount {
    const account = { chargedMs: 0, cpuMs: 0 };
    this.accounts.add(account);
    return {
      charge: (ms) => {
        account.chargedMs += ms;
      },
      partOf: (threadMs) => {
        this.divide(threadMs);
        return account.cpuMs;
      },
      hosts: () => this.accounts.size,
      close: () => void this.accounts.delete(account),
    };
  }

  private divide(threadMs: number): void {
    const newMs = threadMs - this.dividedMs;
    if (newMs <= 0) return;
    this.dividedMs = threadMs;
    const totalMs = [...this.accounts].reduce((sum, { chargedMs }) => sum + chargedMs, 0);
    for (const account of this.accounts) {
      account.cpuMs += newMs * (totalMs > 0 ? account.chargedMs / totalMs : 1 / this.accounts.size);
      account.chargedMs = 0;
    }
  }
}
