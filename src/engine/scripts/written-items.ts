/** Turns the objects that a script writes into checked items, and limits their total size. */
import { type Json, type JsonObject, stringifyJson } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { etagOf, type ItemKey, itemKey, type Transaction } from '../../partition/index.ts';
import { matchPartitionKey, type ReadItem } from '../../resource/index.ts';
import { idOf, readFor } from '../items/item-decision.ts';
import { hasLongNumber, signZeros, withDigits } from './script-items.ts';
import type { ScriptScope } from './script-links.ts';

/** The bodies that one run may write, in bytes: they become one log entry. */
const WRITTEN_BYTES_MAX = 4 << 20;

export class WrittenItems {
  /** The item that the script was called for: the request body of a trigger, or the loser of a conflict. */
  incoming: Uint8Array | undefined;
  readonly #scope: ScriptScope;
  readonly #transaction: Pick<Transaction, 'get'>;
  #writtenBytes = 0;

  constructor(scope: ScriptScope, transaction: Pick<Transaction, 'get'>) {
    this.#scope = scope;
    this.#transaction = transaction;
  }

  itemOf(body: JsonObject, replaces?: ItemKey): { readonly item: ReadItem; readonly key: ItemKey } {
    const { handle, key, epk } = this.#scope;
    signZeros(body, handle.keyPaths, key);
    const item = readFor(handle, Buffer.from(stringifyJson(this.#withDigits(body, replaces))));
    matchPartitionKey(handle.record.definition.partitionKey, { named: key, item: item.members });
    this.count(item.text.length);
    return { item, key: itemKey(epk, idOf(item.members)) };
  }

  count(bytes: number): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes > WRITTEN_BYTES_MAX) {
      throw new DatabaseError('RequestEntityTooLarge', 'The script writes more than a transaction holds.');
    }
  }

  /** The sandbox has only doubles. Numbers that a script did not change get their digits back. */
  #withDigits(body: JsonObject, replaces: ItemKey | undefined): Json {
    if (typeof body.id !== 'string' || !hasLongNumber(body)) return body;
    const stored = this.#transaction.get(replaces ?? itemKey(this.#scope.epk, body.id));
    const originals = [this.incoming, stored?.body];
    // Where both have the same double, the version that the script started from decides.
    if (stored !== undefined && body._etag === etagOf(stored)) originals.reverse();
    return withDigits(body, originals);
  }
}
