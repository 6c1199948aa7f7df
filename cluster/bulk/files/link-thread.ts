// The functions of the thread on which a client exchanges files with nodes, over a connection of its own.

import { subjects } from "../../../src/base/names/subjects.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { type Connection, openConnection } from "../../runtime/connection.js";
import { Download, listFiles } from "../../runtime/files/download.js";
import { type Link, linkTo } from "../../runtime/files/link.js";
import type { FileList } from "../../runtime/files/protocol.js";
import { Upload } from "../../runtime/files/upload.js";
import type { NatsAddress } from "../../runtime/nats-address.js";

interface Transfer {
  readonly address: NatsAddress;
  readonly name: string;
}

interface Slice extends Transfer {
  readonly folder: string;
  readonly maxBytes: number;
}

export interface Progress {
  /** Of this slice. */
  readonly bytes: number;
  readonly isDone: boolean;
}

/** The function that continues each transfer, by name. */
const running = new Map<string, (maxBytes: number) => Promise<Progress>>();
let connecting: Promise<Connection> | undefined;

lowerThreadPriority(behindRequests);

async function link(address: NatsAddress, node: string): Promise<Link> {
  connecting ??= openConnection({
    address,
    name: "foreshard-files",
    waitOnFirstConnect: false,
    reusesBuffers: true,
  }).then((opened) => {
    if (opened.ok) return opened.value;
    connecting = undefined;
    throw new Error(opened.fault.message);
  });
  return linkTo(await connecting, subjects.clientFiles(node));
}

export async function list({ address, node, name }: Transfer & { readonly node: string }): Promise<FileList> {
  return listFiles(await link(address, node), name);
}

export async function fetch(slice: Slice & { readonly node: string; readonly files: FileList }): Promise<Progress> {
  const { address, node, name, folder, files } = slice;
  if (!running.has(name)) {
    const download = new Download(await link(address, node), name, folder, files);
    let before = 0;
    running.set(name, async (maxBytes) => {
      const { bytes, totalBytes } = await download.advance(maxBytes);
      const progress = { bytes: bytes - before, isDone: bytes === totalBytes };
      before = bytes;
      return progress;
    });
  }
  return advance(slice);
}

export async function send(slice: Slice & { readonly nodes: readonly string[] }): Promise<Progress> {
  const { address, nodes, name, folder } = slice;
  if (!running.has(name)) {
    const upload = new Upload(await Promise.all(nodes.map((node) => link(address, node))), name, folder);
    running.set(name, (maxBytes) => upload.advance(maxBytes));
  }
  return advance(slice);
}

async function advance({ name, maxBytes }: Slice): Promise<Progress> {
  const next = running.get(name);
  running.delete(name);
  const progress = await (next as NonNullable<typeof next>)(maxBytes);
  if (!progress.isDone && next !== undefined) running.set(name, next);
  return progress;
}
