/** BSON documents of the largest legal size, each with the text that an export gives for it. */
import { createHash } from 'node:crypto';
import { Binary, doc, encodeDocument, toFileText } from '../../src/api/mongo/bson/index.ts';

/** Bytes that no compression shortens. */
export const noise = (outputLength) => createHash('shake128', { outputLength }).digest();

const VALUES = {
  binary: (bytes) => new Binary(noise(bytes), 0),
  // Six characters of JSON for each byte.
  escapes: (bytes) => '\x01'.repeat(bytes),
  numbers: (bytes) => [Array.from({ length: 1e6 }, (_, n) => Math.sin(n + 1)), 'x'.repeat(bytes)],
};

export function largestDocument(kind: keyof typeof VALUES) {
  const documentOf = (bytes) => doc({ _id: kind, value: VALUES[kind](bytes) });
  const document = documentOf(2 ** 24 - encodeDocument(documentOf(0)).length);
  return { bson: Buffer.from(encodeDocument(document)), text: toFileText(document) };
}
