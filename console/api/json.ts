export type Item = Record<string, unknown>;

const { rawJSON, isRawJSON } = JSON as {
  rawJSON?(text: string): unknown;
  isRawJSON?(value: unknown): boolean;
};
const SYSTEM_PROPERTIES = new Set(['_rid', '_self', '_etag', '_ts', '_attachments']);

/** Like JSON.parse, but numbers that a double would round keep their digits through JSON.stringify. */
export function parseJson<T>(text: string): T {
  if (rawJSON === undefined || !/[\d.]{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_name, value, context?: { source: string }) =>
    typeof value === 'number' && context && context.source !== String(value)
      ? rawJSON(context.source)
      : value,
  );
}

export function isItem(value: unknown): value is Item {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJSON?.(value);
}

export function parseItem(text: string): Item {
  const value = parseJson(text);
  if (!isItem(value)) throw new Error('Expected a JSON object.');
  return value;
}

export function pretty(value: unknown): string {
  return JSON.stringify(value, null, 2);
}

export function withoutSystemProperties(item: Item): Item {
  return Object.fromEntries(Object.entries(item).filter(([name]) => !SYSTEM_PROPERTIES.has(name)));
}

/** An item as the user wrote it; empty if there is no item. */
export function itemText(item: Item | null | undefined): string {
  return item ? pretty(withoutSystemProperties(item)) : '';
}
