/**
 * Scans the bytes of a JSON request without building its values, so that limits apply before parsing. It does
 * not check the syntax; the parser does that later.
 */

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const isOpening = (byte: number | undefined): boolean => byte === 0x7b || byte === 0x5b;
const isClosing = (byte: number | undefined): boolean => byte === 0x7d || byte === 0x5d;
const ARGS = Buffer.from('"args"');
const EMPTY_OBJECT = Buffer.from('{}');

/** The position after the string that opens at `start`. */
function stringEnd(json: Buffer, start: number): number {
  let at = start + 1;
  while (at < json.length && json[at] !== QUOTE) at += json[at] === BACKSLASH ? 2 : 1;
  return Math.min(at + 1, json.length);
}

/**
 * The end of the first object or array at or after `start`, and the number of containers in it, itself
 * included.
 */
function skipContainer(json: Buffer, start: number): { readonly end: number; readonly containers: number } {
  let containers = 0;
  let depth = 0;
  let at = start;
  while (at < json.length) {
    const byte = json[at];
    at = byte === QUOTE ? stringEnd(json, at) : at + 1;
    if (isOpening(byte)) {
      containers++;
      depth++;
    } else if (isClosing(byte) && --depth <= 0) break;
  }
  return { end: at, containers };
}

export function countContainers(json: Buffer): number {
  return skipContainer(json, 0).containers;
}

/** The request with `{}` in place of the object that follows the first string `"args"`. */
export function withoutArgs(json: Buffer): Buffer {
  for (let start = json.indexOf(QUOTE); start >= 0;) {
    const end = stringEnd(json, start);
    if (end - start === ARGS.length && ARGS.compare(json, start, end) === 0) {
      const opening = json.indexOf('{', end);
      if (opening < 0) break;
      const rest = json.subarray(skipContainer(json, opening).end);
      return Buffer.concat([json.subarray(0, opening), EMPTY_OBJECT, rest]);
    }
    start = json.indexOf(QUOTE, end);
  }
  return json;
}
