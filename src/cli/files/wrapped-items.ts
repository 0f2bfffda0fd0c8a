/** Finds the items in a JSON object that only wraps them. */
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import type { FindingOptions } from './findings.ts';

export interface WrapOptions extends FindingOptions {
  /** The property of each object that holds the items. */
  readonly items?: string | undefined;
  readonly note: (message: string) => void;
}

const RESPONSE_PROPERTIES = ['_rid', 'Documents', '_count'];
/** Of DynamoDB's response to a scan or query. */
const SCAN_PROPERTIES = [
  'Items',
  'Count',
  'ScannedCount',
  'ConsumedCapacity',
  'LastEvaluatedKey',
  'NextToken',
];

/** The name of the property that holds the items; undefined if the object is an item itself. */
export function wrappingName(value: JsonObject, isAlone: boolean, options: WrapOptions): string | undefined {
  const lists = isAlone ? Object.keys(value).filter((name) => isObjectList(value[name])) : [];
  if (lists.length > 0) options.found?.({ lists });
  if (options.items !== undefined) return options.items;
  if (value.id !== undefined || value._id !== undefined) return undefined;
  const names = Object.keys(value);
  if (Array.isArray(value.Documents) && names.every((name) => RESPONSE_PROPERTIES.includes(name)))
    return 'Documents';
  if (Array.isArray(value.Items) && 'Count' in value && names.every((name) => SCAN_PROPERTIES.includes(name)))
    return 'Items';
  const [list] = lists;
  if (list === undefined) return undefined;
  if (names.length === 1) {
    options.note(`the items are the elements of '${list}'`);
    return list;
  }
  options.note(`the file is read as one item; if '${list}' holds the items, import it with --items ${list}`);
  return undefined;
}

function isObjectList(value: Json | undefined): boolean {
  return Array.isArray(value) && value.length > 0 && value.every(isJsonObject);
}
