/** BSON documents of the largest legal size, each with the text that an export gives for it. */
import { createHash } from 'node:crypto';
import { encodeDocument, parseExtendedJson } from '../../src/api/mongo/index.ts';

export const bsonOf = (text) => Buffer.from(encodeDocument(parseExtendedJson(text)));

/** Bytes that no compression shortens. */
export const noise = (outputLength) => createHash('shake128', { outputLength }).digest();

const VALUES = {
  binary: (bytes) => ({ $binary: { base64: noise(bytes).toString('base64'), subType: '00' } }),
  // Six characters of JSON for each byte.
  escapes: (bytes) => '\x01'.repeat(bytes),
  numbers: (bytes) => [Array.from({ length: 1e6 }, (_, n) => Math.sin(n + 1)), 'x'.repeat(bytes)],
};

export function largestDocument(kind: keyof typeof VALUES) {
  const textOf = (bytes) => JSON.stringify({ _id: kind, value: VALUES[kind](bytes) });
  const text = textOf(2 ** 24 - bsonOf(textOf(0)).length);
  return { bson: bsonOf(text), text };
}
