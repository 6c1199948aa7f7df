// The creation time of a stream, by which hosts notice that it was recreated. If nats-server updates a stream that it
// has loaded from disk, it reports another time after its next restart. Updates therefore keep the original in metadata.

import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { stringOf } from "./jetstream.js";

const createdKey = "created";

/** `info` is a reply to `STREAM.INFO`. */
export function createdOf(info: Fields): string {
  return stringOf(fieldsOf(fieldsOf(info.config).metadata)[createdKey] ?? info.created);
}

/** The body of a `STREAM.UPDATE` that makes these changes. */
export function updatedConfig(info: Fields, changes: Fields): Fields {
  const config = fieldsOf(info.config);
  return { ...config, ...changes, metadata: { ...fieldsOf(config.metadata), [createdKey]: createdOf(info) } };
}
