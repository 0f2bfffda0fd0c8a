import { DatabaseError } from '../../errors/index.ts';
import type { ItemResult } from '../messages.ts';

/** Larger than any item, so that the first one always fits. */
const ITEMS_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Bounds the items in the response to one batch or bulk request. A small read or patch can return a large
 * item, while other writes return only what the request held. Reads and patches have separate budgets: a
 * client may not want the patched items back, and then they must not make its reads fail.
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

  hasRoomForPatch(bytes: number): boolean {
    return this.#patchedBytes + bytes <= ITEMS_BYTES_MAX;
  }

  /** Omits the item if there is no room for it. An error would make the client send the patch again. */
  forPatch<T extends Pick<ItemResult, 'body'>>(answer: T): T {
    const bytes = this.#patchedBytes + (answer.body?.length ?? 0);
    if (bytes > ITEMS_BYTES_MAX) return { ...answer, body: undefined };
    this.#patchedBytes = bytes;
    return answer;
  }
}
