/**
 * A JSON value. A number has one of three forms, by the parser that read it: `JSON.parse` gives only doubles,
 * `parseWithLongs` also gives a `bigint`, and `parseExact` also gives a `NumberText`. `doubleOf` takes each.
 */
export type Json = null | boolean | number | bigint | NumberText | string | Json[] | JsonObject;
export type JsonObject = { [name: string]: Json };

/**
 * A number with the text that it was written in, where a double would print differently. Only `parseExact`
 * and `fromInteger` make one. `stringifyJson` writes the text back.
 */
export class NumberText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toJSON(): number {
    return Number(this.text);
  }
}

/** Whether the value is an array or an object. `typeof` cannot tell, since a `NumberText` is a scalar. */
export function isNested(value: Json | undefined): value is Json[] | JsonObject {
  return typeof value === 'object' && value !== null && !(value instanceof NumberText);
}

export function isJsonObject(value: unknown): value is JsonObject {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof NumberText)
  );
}

/** Like `JSON.stringify`, but keeps each `NumberText`, each long, and -0, which is its own partition key. */
export function stringifyJson(value: Json): string {
  return hasSpecialNumber(value) ? exactText(value) : JSON.stringify(value);
}

function hasSpecialNumber(value: Json): boolean {
  if (typeof value !== 'object' || value === null) return Object.is(value, -0) || typeof value === 'bigint';
  if (value instanceof NumberText) return true;
  return (Array.isArray(value) ? value : Object.values(value)).some(hasSpecialNumber);
}

function exactText(value: Json): string {
  if (value instanceof NumberText) return value.text;
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return `[${value.map(exactText).join()}]`;
  if (!isJsonObject(value)) return Object.is(value, -0) ? '-0' : JSON.stringify(value);
  const members = Object.entries(value)
    .filter(([, one]) => one !== undefined)
    .map(([name, one]) => `${JSON.stringify(name)}:${exactText(one)}`);
  return `{${members.join()}}`;
}
