/** What JSON.parse can give. */
export type Json = null | boolean | number | string | Json[] | JsonObject;
export type JsonObject = { [name: string]: Json };

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** As `JSON.stringify`, which writes 0 for -0: as partition key values the two have different hashes. */
export function stringifyJson(value: Json): string {
  return hasNegativeZero(value) ? signedText(value) : JSON.stringify(value);
}

function hasNegativeZero(value: Json): boolean {
  if (typeof value !== 'object' || value === null) return Object.is(value, -0);
  return (Array.isArray(value) ? value : Object.values(value)).some(hasNegativeZero);
}

function signedText(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(signedText).join()}]`;
  if (!isJsonObject(value)) return Object.is(value, -0) ? '-0' : JSON.stringify(value);
  const members = Object.entries(value).map(([name, one]) => `${JSON.stringify(name)}:${signedText(one)}`);
  return `{${members.join()}}`;
}
