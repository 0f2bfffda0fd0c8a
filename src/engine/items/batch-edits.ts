import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX } from '../../log/index.ts';
import { appendEdit, type PathEdit } from '../../resource/index.ts';

/**
 * Counts the edits that the patches of one batch add up to. Each `move` may leave a copy of most of its item
 * in them: hundreds of megabytes, if that they fit no entry of the log were found only at the commit.
 */
export class BatchEdits {
  readonly #byId = new Map<string, PathEdit[]>();
  readonly #lengths = new WeakMap<PathEdit, number>();
  #length = 0;

  /**
   * `edits`: undefined for a write of the whole item, which leaves none of those before it.
   * @throws DatabaseError `RequestEntityTooLarge` when all are more than an entry holds.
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

  /** In characters of their values, which are no more than the bytes in the entry. */
  #lengthOf(edits: readonly PathEdit[]): number {
    return edits.reduce((sum, edit) => sum + (this.#lengths.get(edit) ?? 0), 0);
  }
}
