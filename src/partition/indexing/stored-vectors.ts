/**
 * The stored part of a partition's vector indexes, each of which a *rule* defines. An item's *code* is its
 * vector in the index's encoding. It is written in the batch that writes the item, so it is in every snapshot
 * and checkpoint that has the item. The *graph*, which links each vector to near ones for searches, is saved
 * only now and then, in pieces.
 */
import { asBuffer, assert } from '../../base/index.ts';
import type { VectorRule } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { type Store, type StoreBatch, type StoreSnapshot, scanBatches } from '../../store/index.ts';
import { codeKey, codesEnd, graphKey } from '../codec/store-key.ts';
import { type ListedDirectory, writeDirectory } from './graph-directory.ts';

type Writes = Pick<StoreBatch, 'set'>;
type Reads = Pick<Store, 'get'>;

export interface SavedGraph {
  readonly rule: VectorRule;
  readonly pieces: readonly Int32Array[];
  readonly directory?: ListedDirectory | undefined;
}

export function writeCodes(
  partition: PartitionNumber,
  rules: readonly VectorRule[],
  { incarnation, body }: StoredPut,
  batch: Writes,
): void {
  for (const rule of rules) batch.set(codeKey(partition, rule.id, incarnation), rule.codeOf(asBuffer(body)));
}

export function deleteCodes(
  partition: PartitionNumber,
  rules: readonly VectorRule[],
  { incarnation }: StoredPut,
  batch: Writes,
): void {
  for (const { id } of rules) batch.set(codeKey(partition, id, incarnation), undefined);
}

/**
 * Deletes all codes of an index that is about to be built. It has some only after a rollback: a release
 * without stored codes leaves them in the store, also those of the items that it deletes.
 */
export async function deleteLeftoverCodes(
  partition: PartitionNumber,
  { id }: VectorRule,
  snapshot: StoreSnapshot,
  batch: Writes,
): Promise<void> {
  const range = { from: codeKey(partition, id, 0), to: codesEnd(partition, id) };
  for await (const pairs of scanBatches(snapshot, range))
    for (const [key] of pairs) batch.set(key, undefined);
}

export function rulesLacking(rules: readonly VectorRule[], others: readonly VectorRule[]): VectorRule[] {
  return rules.filter(({ text }) => !others.some((other) => other.text === text));
}

/** Replaces the saved graph. One without pieces deletes it. */
export function writeGraph(
  partition: PartitionNumber,
  { rule, pieces, directory }: SavedGraph,
  store: Reads,
  batch: Writes,
): void {
  const { id } = rule;
  writeDirectory({ partition, rule, store }, directory, batch);
  for (const [place, { buffer }] of pieces.entries())
    batch.set(graphKey(partition, id, place), new Uint8Array(buffer));
  for (let place = pieces.length; store.get(graphKey(partition, id, place)) !== undefined; place++)
    batch.set(graphKey(partition, id, place), undefined);
}

const pieceOf = (record: Uint8Array) => new Int32Array(new Uint8Array(record).buffer);

export async function readGraph(
  partition: PartitionNumber,
  { id }: VectorRule,
  snapshot: StoreSnapshot,
): Promise<Int32Array[]> {
  const range = { from: graphKey(partition, id, 0), to: graphKey(partition, id, Number.MAX_SAFE_INTEGER) };
  const pieces: Int32Array[] = [];
  for await (const pairs of scanBatches(snapshot, range))
    for (const [, record] of pairs) pieces.push(pieceOf(record));
  return pieces;
}

export function readPiece(partition: PartitionNumber, { id }: VectorRule, place: number, store: Reads) {
  const record = store.get(graphKey(partition, id, place));
  assert(record !== undefined, 'a directory is stored with its graph');
  return pieceOf(record);
}
