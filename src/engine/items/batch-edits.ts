import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX } from '../../log/index.ts';
import { appendEdit, type PathEdit } from '../../resource/index.ts';

/**
 * Bounds the edits that the patches of one batch accumulate. Each `move` may copy most of its item into them,
 * so a check at the commit alone would let them grow to hundreds of megabytes first.
 */
export class BatchEdits {
  readonly #byId = new Map<string, PathEdit[]>();
  readonly #lengths = new WeakMap<PathEdit, number>();
  #length = 0;

  /**
   * `edits` is undefined for a write of the whole item, which discards the item's earlier edits.
   * @throws DatabaseError `RequestEntityTooLarge` if the batch's edits exceed one log entry.
   */
  add(id: string, edits: readonly PathEdit[] | undefined): void {
    const kept = this.#byId.get(id) ?? [];
    this.#length -= this.#lengthOf(kept);
    this.#byId.delete(id);
    if (edits === undefined) return;
    for (const edit of edits) {
      if (edit.kind === 'set') this.#lengths.set(edit, JSON.stringify(edit.value).length);
      appendEdit(kept, edit);
    }
    this.#byId.set(id, kept);
    this.#length += this.#lengthOf(kept);
    if (this.#length <= ENTRY_BYTES_MAX) return;
    throw new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
  }

  /** The characters in the edits' values: a lower bound of their bytes in the entry. */
  #lengthOf(edits: readonly PathEdit[]): number {
    return edits.reduce((sum, edit) => sum + (this.#lengths.get(edit) ?? 0), 0);
  }
}
