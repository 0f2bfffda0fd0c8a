/** The functions that MongoDB adds to JavaScript's own, as source text for the sandbox. */

const DATES = String.raw`
function ISODate(text) {
  if (text === undefined) return new Date();
  const date = /(\d{4})-?(\d\d)-?(\d\d)/.source;
  const time = /(\d\d)(?::?(\d\d)(?::?(\d\d)(\.\d+)?)?)?(Z|[+-]\d\d:?(?:\d\d)?)?/.source;
  const parts = RegExp('^' + date + '(?:[T ]' + time + ')?$').exec(text);
  if (parts === null) throw Error('invalid ISO date: ' + text);
  const [, year, month, day, hour = '00', minute = '00', second = '00', fraction = 0, zone = 'Z'] = parts;
  const offset = zone === 'Z' ? zone : zone.slice(0, 3) + ':' + (zone.slice(3).replace(':', '') || '00');
  const ms = Date.parse([year, month, day].join('-') + 'T' + [hour, minute, second].join(':') + offset);
  if (Number.isNaN(ms)) throw Error('invalid ISO date: ' + text);
  return new Date(ms + Math.round(1000 * fraction));
}
`;

/** RFC 1321. */
const DIGEST = `
function hex_md5(text) {
  const bytes = unescape(encodeURIComponent(text));
  const words = new Int32Array((((bytes.length + 8) >> 6) + 1) * 16);
  for (let at = 0; at <= bytes.length; at++)
    words[at >> 2] |= (at < bytes.length ? bytes.charCodeAt(at) : 128) << (8 * (at % 4));
  words[words.length - 2] = 8 * bytes.length;
  const shifts = [7, 12, 17, 22, 5, 9, 14, 20, 4, 11, 16, 23, 6, 10, 15, 21];
  const state = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476);
  for (let block = 0; block < words.length; block += 16) {
    let [a, b, c, d] = state;
    for (let step = 0; step < 64; step++) {
      const round = step >> 4, shift = shifts[4 * round + (step % 4)];
      const mixed = [(b & c) | (~b & d), (d & b) | (~d & c), b ^ c ^ d, c ^ (b | ~d)][round];
      const word = words[block + ([step, 5 * step + 1, 3 * step + 5, 7 * step][round] % 16)];
      const sum = (a + mixed + word + Math.floor(2 ** 32 * Math.abs(Math.sin(step + 1)))) | 0;
      [a, b, c, d] = [d, (b + ((sum << shift) | (sum >>> (32 - shift)))) | 0, b, c];
    }
    [a, b, c, d].forEach((part, at) => { state[at] += part; });
  }
  return new Uint8Array(state.buffer).toHex();
}
`;

const VALUES = `
function tojson(value) {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value?.tojson === 'function') return value.tojson();
  if (value instanceof Date) return 'ISODate("' + value.toISOString().replace('.000', '') + '")';
  if (typeof value !== 'object' || value === null || value instanceof RegExp) return String(value);
  const listed = (texts) => (texts.length === 0 ? ' ' : ' ' + texts.join(', ') + ' ');
  if (Array.isArray(value)) return '[' + listed(value.map(tojson)) + ']';
  return '{' + listed(Object.keys(value).map((name) => '"' + name + '" : ' + tojson(value[name]))) + '}';
}

Object.assign(Array, {
  contains: (list, wanted) => list.some((member) => member == wanted),
  unique: (list) => list.filter((member, at) => !Array.contains(list.slice(0, at), member)),
  sum: (list) => (list.length === 0 ? null : list.reduce((sum, member) => sum + member)),
  avg: (list) => (list.length === 0 ? null : Array.sum(list) / list.length),
  stdDev(list) {
    const mean = Array.avg(list);
    return Math.sqrt(Array.avg(list.map((member) => (member - mean) ** 2)));
  },
});
addMembers(RegExp.prototype, { toJSON() { return { $regex: this.source, $options: this.flags }; } });

Object.assign(globalThis, {
  ISODate, hex_md5, tojson,
  isString: (value) => typeof value === 'string',
  isNumber: (value) => typeof value === 'number',
  isObject: (value) => typeof value === 'object',
  print() {},
  printjson() {},
});
`;

export const GUEST_LIBRARY = DATES + DIGEST + VALUES;
