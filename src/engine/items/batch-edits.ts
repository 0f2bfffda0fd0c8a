import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX } from '../../log/index.ts';
import { appendEdit, ITEM_BYTES_MAX, type PathEdit } from '../../resource/index.ts';

/**
 * Bounds the edits that the patches of one batch accumulate. Each `move` may copy most of its item into them,
 * so a check at the commit alone would let them grow to hundreds of megabytes first.
 */
export class BatchEdits {
  readonly #byId = new Map<string, PathEdit[]>();
  /** The characters in an edit's value: a lower bound of its bytes in the entry. */
  readonly #lengths = new WeakMap<PathEdit, number>();
  /** The sum of `#boundOf` over all items. */
  #bound = 0;

  /**
   * `edits` is undefined for a write of the whole item, which discards the item's earlier edits.
   * @throws DatabaseError `RequestEntityTooLarge` if the batch's edits exceed one log entry.
   */
  add(id: string, edits: readonly PathEdit[] | undefined): void {
    const kept = this.#byId.get(id) ?? [];
    this.#bound -= this.#boundOf(kept);
    this.#byId.delete(id);
    if (edits === undefined) return;
    for (const edit of edits) appendEdit(kept, edit);
    this.#byId.set(id, kept);
    this.#bound += this.#boundOf(kept);
    // A patch of one element sets the whole array, so measuring every edit would pass over it for each patch.
    if (this.#bound > ENTRY_BYTES_MAX) this.#measure();
    if (this.#bound <= ENTRY_BYTES_MAX) return;
    throw new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
  }

  #measure(): void {
    const edits = [...this.#byId.values()].flat();
    for (const edit of edits)
      if (edit.kind === 'set' && !this.#lengths.has(edit))
        this.#lengths.set(edit, JSON.stringify(edit.value).length);
    this.#bound = this.#boundOf(edits);
  }

  /** A value that has not been measured counts as a whole item. */
  #boundOf(edits: readonly PathEdit[]): number {
    return edits.reduce(
      (sum, edit) => sum + (edit.kind === 'set' ? (this.#lengths.get(edit) ?? ITEM_BYTES_MAX) : 0),
      0,
    );
  }
}
