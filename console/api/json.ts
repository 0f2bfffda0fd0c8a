import { indent, withoutMembers } from './json-text.ts';

export type Item = Record<string, unknown>;

const { rawJSON, isRawJSON } = JSON as {
  rawJSON?(text: string): unknown;
  isRawJSON?(value: unknown): boolean;
};
const SYSTEM_PROPERTIES = ['_rid', '_self', '_etag', '_ts', '_attachments'];

/**
 * Like JSON.parse, but numbers that a double would round keep their digits through JSON.stringify.
 * With `isExact` all numbers do, such as the decimal 1.50.
 */
export function parseJson<T>(text: string, isExact = false): T {
  if (rawJSON === undefined || !(isExact || /[\d.]{16}/.test(text))) return JSON.parse(text);
  return JSON.parse(text, (_name, value, context?: { source: string }) =>
    typeof value === 'number' && context && context.source !== String(value)
      ? rawJSON(context.source)
      : value,
  );
}

export function isItem(value: unknown): value is Item {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJSON?.(value);
}

export function parseItem(text: string, isExact = false): Item {
  const value = parseJson(text, isExact);
  if (!isItem(value)) throw new Error('Expected a JSON object.');
  return value;
}

export function pretty(value: unknown): string {
  return JSON.stringify(value, null, 2);
}

export function withoutSystemProperties(item: Item): Item {
  return Object.fromEntries(Object.entries(item).filter(([name]) => !SYSTEM_PROPERTIES.includes(name)));
}

/** A number that keeps these digits through JSON.stringify; a string where JSON has no such number. */
export function exactNumber(digits: string): unknown {
  if (!/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(digits)) return digits;
  return String(Number(digits)) === digits ? Number(digits) : (rawJSON?.(digits) ?? digits);
}

/** An item in the form of its own API, with the types that plain JSON values lack. */
interface Original {
  json: string;
  etag?: string;
  /** Set for a NoSQL item, whose `json` lacks them. */
  hasSystemProperties?: boolean;
}

const originals = new WeakMap<object, Original>();

/** Lets `fields`, the plain values that a grid shows, stand for an item that is edited and exported as `json`. */
export function standFor(fields: Item, original: Original): Item {
  originals.set(fields, original);
  return fields;
}

/** A NoSQL item that is edited and exported as it is spelled here. Typed clients tell 2.0 from 2. */
export function storedItem(text: string): Item {
  const item = parseItem(text);
  const json = withoutMembers(text, SYSTEM_PROPERTIES);
  return standFor(item, { json, etag: item._etag as string | undefined, hasSystemProperties: true });
}

export function etagOf(item: Item): string | undefined {
  return originals.has(item) ? originals.get(item)?.etag : (item._etag as string | undefined);
}

/** A row's properties. Whole NoSQL items hide their system properties; a projection shows all that it names. */
export function fieldsOf(row: unknown): Item {
  if (!isItem(row)) return { value: row };
  const isWhole = originals.has(row) ? originals.get(row)?.hasSystemProperties : '_attachments' in row;
  return isWhole ? withoutSystemProperties(row) : row;
}

/** A row on one line, as the user wrote it. */
export function jsonOf(row: unknown): string {
  return isItem(row) ? (originals.get(row)?.json ?? JSON.stringify(fieldsOf(row))) : JSON.stringify(row);
}

/** An item as the user wrote it; empty if there is no item. */
export function itemText(item: Item | null | undefined): string {
  return item ? indent(originals.get(item)?.json ?? JSON.stringify(withoutSystemProperties(item))) : '';
}
