/** The filter of a partial index, as the engine stores it and applies it to items. */
import type { FilterLanguage } from '../../../index/index.ts';
import { Collation, type Doc, decodeDocument, encodeDocument, fromItem, MongoError } from '../bson/index.ts';
import { compileFilter } from './filter.ts';

/** `fields` are the top-level fields that the filter reads. */
export function storedFilterOf(filter: Doc, fields: readonly string[]): string {
  return encodeDocument(new Map().set('filter', filter).set('fields', fields)).toString('base64');
}

export const compileStoredFilter: FilterLanguage = (text, compare) => {
  const stored = decodeDocument(Buffer.from(text, 'base64'));
  const fields = new Set(stored.get('fields') as string[]);
  const collation = compare && new Collation({ name: 'stored', tag: 'und', options: {}, compare }, new Map());
  const { test } = compileFilter(stored.get('filter') as Doc, { nowMs: 0, random: () => 0, collation });
  return (item) => {
    try {
      return test(fromItem(item, fields));
    } catch (error) {
      // A pattern has used up its steps. The index keeps the document, so that no query misses it.
      if (error instanceof MongoError) return true;
      throw error;
    }
  };
};
