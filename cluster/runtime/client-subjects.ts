// Subjects under which requests and replies cross NATS accounts as stream imports.
// A service import would replace each reply subject with a short random one, which two pending requests can share
// (`reply-tag.ts`). A stream import keeps the client's inbox, and the server prefixes the subject with the sender.

/** Stands for the user in the subjects of a seat, whose imports stay the same when its user changes. */
export const seatUser = "_";

const seatPrefix = "USER_";

/** Each added user has an account of its own, called a seat. */
export function seatAccount(seat: number): string {
  return seatPrefix + seat;
}

export function isSeatAccount(account: string): boolean {
  return account.startsWith(seatPrefix);
}

/** The account of all tenant credentials. */
export const tenantAccount = "TENANTS";

/** At three bytes per character, the protocol line stays below the server's limit of 4,096 bytes. */
export const maxInboxLength = 1024;

export const clientSubjects = {
  /** Precedes the subject of a request. */
  requestPrefix: (account: string, user: string) => `foreshard.client.${account}.${user}`,
  /** Matches the requests of all accounts on `subject`. */
  requests: (subject: string) => `foreshard.client.*.*.${subject}`,
  /** Precedes the client's inbox in a reply. */
  replyPrefix: (account: string, user: string) => `foreshard.reply.${account}.${user}`,
  replies: "foreshard.reply.>",
  /** A host asks who has a seat. */
  seat: (account: string) => `foreshard.seat.${account}`,
  /** Supervisors announce the users of all seats. */
  seatTable: "foreshard.seat.all",
  seats: "foreshard.seat.>",
} as const;

/** Servers that use service imports may deny hosts these subjects, which is harmless. */
export function isClientSubject(subject: string): boolean {
  return subject.startsWith("foreshard.client.");
}
