/**
 * The edits that a write carries, by which regions merge concurrent updates and upserts.
 *
 * An *edit* is a change at one path, and a *program* is the update's operators in a form that can be run
 * again. Two regions may both insert for the same upsert. So an upsert that inserts also sends its *initial
 * value*, the document before its operators ran. A merge can then apply both regions' operators to one
 * document. That needs both inserts to meet: by the same `_id`, or by a unique index on the searched fields.
 */
import { INITIAL_VALUE, type PathEdit, type UpdateProgram } from '../../../resource/index.ts';
import type { Doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { equalitiesOf, type Updater } from '../update/index.ts';

/**
 * The edits in their stored form. `makesParents` lets a merge create missing parent documents, as operators
 * do.
 */
export function storedEdits(edits: readonly PathEdit[]): readonly PathEdit[] {
  return edits.map((edit) =>
    edit.path.length > 1 && edit.kind !== 'remove' ? { ...edit, makesParents: true } : edit,
  );
}

/**
 * The edits and program of an upsert that inserted, for merging with a concurrent one. Undefined if no other
 * region can insert the same document.
 */
export function upsertOperators(
  operation: Operation,
  filter: Doc,
  { indexes }: Collection,
  updater: Updater,
  inserted: Doc,
): { readonly edits: PathEdit[]; readonly program: UpdateProgram } | undefined {
  const { account } = operation.services.engine;
  if (account.regions.length === 1 || !updater.creationOf) return undefined;
  const { initial, edits, program, isIdGenerated, searchedFields } = updater.creationOf(filter, inserted);
  const index = indexes.find(
    ({ isUnique, fields }) => isUnique && fields.every((field) => searchedFields?.includes(field)),
  );
  if (isIdGenerated && index === undefined) return undefined;
  return {
    edits: [
      { kind: INITIAL_VALUE, path: [], value: initial, uniqueKey: index?.name, isDivisible: true },
      ...edits,
    ],
    program,
  };
}

/**
 * The name of the unique index whose value is all that the filter asks for. An update with such a filter is
 * meant for whichever document has that value.
 */
export function searchedIndexOf(filter: Doc, { indexes }: Collection): string | undefined {
  if (filter.has('_id')) return undefined;
  const index = indexes.find(
    ({ isUnique, fields }) =>
      isUnique && fields.length === filter.size && fields.every((one) => filter.has(one)),
  );
  return index && equalitiesOf(filter).length === filter.size ? index.name : undefined;
}
