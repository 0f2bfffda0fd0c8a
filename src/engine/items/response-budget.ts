import { DatabaseError } from '../../errors/index.ts';
import type { ItemResult } from '../engine.ts';

/** More than any item has, so that the first always fits. */
const ITEMS_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Counts the items in the answer to one batch or bulk request. Reads and patches are short to ask for and may
 * be long to answer; what other writes give back was in the request. The two are counted apart, since a
 * client may not want patched items back, and then they must not keep it from reading.
 */
export class ResponseBudget {
  #readBytes = 0;
  #patchedBytes = 0;

  /** @throws DatabaseError `ResponseTooLarge` when there is no room for the item. */
  forRead<T extends Pick<ItemResult, 'body'>>(answer: T): T {
    const bytes = this.#readBytes + (answer.body?.length ?? 0);
    if (bytes > ITEMS_BYTES_MAX) throw new DatabaseError('ResponseTooLarge', 'Response size is too large');
    this.#readBytes = bytes;
    return answer;
  }

  /** Without the item when there is no room for it: told as refused, the patch would be sent once more. */
  forPatch<T extends Pick<ItemResult, 'body'>>(answer: T): T {
    const bytes = this.#patchedBytes + (answer.body?.length ?? 0);
    if (bytes > ITEMS_BYTES_MAX) return { ...answer, body: undefined };
    this.#patchedBytes = bytes;
    return answer;
  }
}
