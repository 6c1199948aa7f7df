// Decodes the pages of an LMDB file. Source: MDB_meta, MDB_page and MDB_node in LMDB's mdb.c, on 64-bit platforms.
// Rows are read only through LMDB itself; this serves to find out which pages it will need, and which it does not use.

import type { Bytes } from "../../src/base/kernel/bytes.js";

export const headerBytes = 24;
export const metaBytes = 256;
const magic = 0xbeefc0de;
const [smallestPage, largestPage] = [512, 65_536];
const [flagsAt, lowerAt, nodeHeaderBytes, treeBytes] = [18, 20, 8, 48];
const [branchFlag, leafFlag, overflowNodeFlag] = [1, 2, 1];

export interface Tree {
  /** Zero if the tree is empty. */
  readonly depth: number;
  readonly root: number;
  readonly pages: number;
}

export interface Meta {
  readonly pageBytes: number;
  readonly lastPage: number;
  readonly transaction: number;
  /** Lists the unused pages, by the transaction that freed them. */
  readonly free: Tree;
  readonly main: Tree;
}

/** Consecutive pages. */
export interface Run {
  readonly first: number;
  count: number;
}

export function numberAt(page: Buffer, at: number): number {
  return page.readInt32LE(at + 4) * 2 ** 32 + page.readUInt32LE(at);
}

/** The header before the magic number differs between versions of LMDB (16 or 24 bytes); what follows does not. */
export function decodeMeta(page: Buffer): Meta | undefined {
  const start = [16, headerBytes].find((offset) => page.readUInt32LE(offset) === magic);
  if (start === undefined) return undefined;
  const treesAt = start + 24;
  const pageBytes = page.readUInt32LE(treesAt);
  if (pageBytes < smallestPage || pageBytes > largestPage || (pageBytes & (pageBytes - 1)) !== 0) return undefined;
  return {
    pageBytes,
    lastPage: Number(page.readBigUInt64LE(treesAt + 2 * treeBytes)),
    transaction: Number(page.readBigUInt64LE(treesAt + 2 * treeBytes + 8)),
    free: decodeTree(page, treesAt),
    main: decodeTree(page, treesAt + treeBytes),
  };
}

function decodeTree(page: Buffer, at: number): Tree {
  const pages = numberAt(page, at + 8) + numberAt(page, at + 16) + numberAt(page, at + 24);
  return { depth: page.readUInt16LE(at + 6), root: numberAt(page, at + 40), pages };
}

/** Whether `page` is the leaf or branch with this number. */
export function isTreePage(page: Buffer, number: number, isLeaf: boolean): boolean {
  return numberAt(page, 0) === number && (page.readUInt16LE(flagsAt) & (isLeaf ? leafFlag : branchFlag)) !== 0;
}

export function nodeCount(page: Buffer): number {
  return page.readUInt16LE(lowerAt) >> 1;
}

/** The offset of a node, which the functions below take. They throw a RangeError if it is outside the page. */
export function nodeAt(page: Buffer, index: number): number {
  return headerBytes + page.readUInt16LE(headerBytes + 2 * index);
}

export function childOf(branch: Buffer, node: number): number {
  return branch.readUIntLE(node, 6);
}

export function keyOf(page: Buffer, node: number): Buffer {
  return page.subarray(node + nodeHeaderBytes, valueAt(page, node));
}

export function valueAt(page: Buffer, node: number): number {
  return node + nodeHeaderBytes + page.readUInt16LE(node + 6);
}

export function valueBytes(leaf: Buffer, node: number): number {
  return leaf.readUInt32LE(node);
}

/** The pages that hold a value which is too large for its leaf, after one page header. */
export function overflowOf(leaf: Buffer, node: number): Run | undefined {
  if ((leaf.readUInt16LE(node + 4) & overflowNodeFlag) === 0) return undefined;
  const count = Math.ceil((headerBytes + valueBytes(leaf, node)) / leaf.length);
  return { first: numberAt(leaf, valueAt(leaf, node)), count };
}

/** Negative if the node's key is below `key`. */
export function compareKey(page: Buffer, node: number, key: Bytes): number {
  const length = page.readUInt16LE(node + 6);
  for (let at = 0; at < length && at < key.length; at++) {
    const difference = (page[node + nodeHeaderBytes + at] as number) - (key[at] as number);
    if (difference !== 0) return difference;
  }
  return length - key.length;
}

/** In a leaf, the index of the first node that is not below `key`. In a branch, that of the child that covers `key`. */
export function search(page: Buffer, key: Bytes, isLeaf: boolean): number {
  // The first node of a branch has no key.
  let low = isLeaf ? 0 : 1;
  let high = nodeCount(page);
  while (low < high) {
    const middle = (low + high) >>> 1;
    const order = compareKey(page, nodeAt(page, middle), key);
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return isLeaf ? low : low - 1;
}
