/**
 * One change of a collection's definition, such as a new index or a rename. A collection stores its recent
 * changes as its *definition history*, from which change streams make their events.
 */
import { type Doc, doc } from '../bson/index.ts';
import { Fields } from '../fields.ts';

export interface DefinitionChange {
  /** Rises within a collection, so it also identifies the change. */
  readonly timeMs: number;
  /** The `operationType` of its event. */
  readonly type: string;
  readonly description: Doc;
  /** For `modify`: the event's `stateBeforeChange`. */
  readonly before?: Doc | undefined;
  /** For `rename`: the old name, the new name, and the rid of the collection that the rename dropped. */
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly droppedRid?: string | undefined;
}

export function decodeHistory(stored: readonly Doc[]): DefinitionChange[] {
  return stored.map((entry) => {
    const fields = new Fields('history', entry);
    const [type = '', from, to, droppedRid] = ['type', 'from', 'to', 'droppedRid'].map((name) =>
      fields.string(name),
    );
    const [description = doc(), before] = ['description', 'before'].map((name) => fields.document(name));
    return { timeMs: fields.count('timeMs') ?? 0, type, description, before, from, to, droppedRid };
  });
}
