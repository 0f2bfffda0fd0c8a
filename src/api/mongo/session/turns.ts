/**
 * The order of a transaction's writes across collections, for change streams. The log keeps the order only
 * within a collection. A turn is a run of writes to one collection, and the commit's retry record in each
 * collection lists its turns as `writes:turn`, where `writes` counts the collection's earlier writes.
 */
import type { Doc } from '../bson/index.ts';

/** Further writes to the collection count as part of its last turn. */
const TURNS_MAX = 100;

export class Turns {
  readonly #byRid = new Map<string, { writes: number; readonly turns: string[] }>();
  #rid: string | undefined;
  #turn = -1;

  /**
   * Counts a write to the collection `rid`. Returns that collection's list of turns, or undefined while the
   * transaction is in its first turn.
   */
  take(rid: string): string | undefined {
    const own = this.#byRid.get(rid) ?? { writes: 0, turns: [] };
    this.#byRid.set(rid, own);
    if (rid !== this.#rid && own.turns.length < TURNS_MAX) own.turns.push(`${own.writes}:${++this.#turn}`);
    this.#rid = rid;
    own.writes++;
    return this.#turn === 0 ? undefined : own.turns.join();
  }
}

/**
 * The turn of a write, given the result in its retry record and the number of earlier writes to its
 * collection.
 */
export function turnOf(result: Doc, writes: number): number {
  const turns = String(result.get('turns') ?? '0:0').split(',');
  return Number(turns.findLast((one) => Number.parseInt(one, 10) <= writes)?.split(':')[1] ?? 0);
}
