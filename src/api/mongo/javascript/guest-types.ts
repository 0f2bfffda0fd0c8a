/** The classes for the BSON types that JavaScript lacks, as source text for the sandbox. */

const BASICS = `
/** For each value of these classes, what encodes it. */
const encodings = new WeakMap();
/** The codes of the errors that MongoDB does not report as a failure of the interpreter. */
const codes = new WeakMap();

function refuse(code, message) {
  const error = Error(message);
  codes.set(error, code);
  throw error;
}

function addMembers(target, members) {
  for (const name of Reflect.ownKeys(members)) {
    const how = Reflect.getOwnPropertyDescriptor(members, name);
    Reflect.defineProperty(target, name, { ...how, enumerable: false });
  }
  return target;
}

/** A class that works with and without new. Its parser gives the encoding of an instance. */
function defineType(name, parse, members) {
  const Type = {
    [name]: function (...given) {
      const encoding = parse(...given), value = Object.create(Type.prototype);
      encodings.set(value, () => encoding);
      return value;
    },
  }[name];
  addMembers(Type.prototype, { [Symbol.toStringTag]: name, tojson() { return this.toString(); } });
  addMembers(Type.prototype, members);
  return (globalThis[name] = Type);
}

const partOf = (value, at = 1) => encodings.get(value)()[at];
`;

const NUMBERS = String.raw`
const NumberInt = defineType('NumberInt', (given = 0) => given | 0, {
  valueOf() { return encodings.get(this)(); },
  toNumber() { return +this; },
  toJSON() { return +this; },
  toString() { return 'NumberInt(' + +this + ')'; },
});

const NumberLong = defineType('NumberLong', (given = 0) => {
  const exact = given instanceof NumberLong ? partOf(given) : given;
  const isWhole = typeof exact === 'string' ? /^[+-]?\d+$/.test(exact) : Number.isInteger(+exact);
  const value = isWhole && BigInt(typeof exact === 'string' ? exact : +exact);
  if (!isWhole || BigInt.asIntN(64, value) !== value) refuse(2, 'NumberLong takes an integer of 64 bits');
  return ['long', String(value)];
}, {
  get floatApprox() { return +this; },
  get exactValueString() { return partOf(this); },
  get top() { return Number(BigInt.asUintN(32, BigInt(partOf(this)) >> 32n)); },
  get bottom() { return Number(BigInt.asUintN(32, BigInt(partOf(this)))); },
  valueOf() { return Number(partOf(this)); },
  toNumber() { return +this; },
  compare(other) { return Math.sign(Number(BigInt(partOf(this)) - BigInt(partOf(NumberLong(other))))); },
  toJSON() { return { $numberLong: partOf(this) }; },
  toString() { return 'NumberLong(' + (Math.abs(+this) < 2 ** 31 ? +this : '"' + partOf(this) + '"') + ')'; },
});

const NumberDecimal = defineType('NumberDecimal', (given = '0') => {
  const isExact = given instanceof NumberDecimal || given instanceof NumberLong;
  const isRounded = typeof given === 'number' && given !== 0;
  const text = isExact ? partOf(given) : isRounded ? given.toPrecision(15) : String(given);
  if (!/^[+-]?(?:(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?|nan)$/i.test(text))
    refuse(2, 'NumberDecimal takes a decimal number');
  return ['decimal', text];
}, {
  equals(other) { return other instanceof NumberDecimal && partOf(this) === partOf(other); },
  toJSON() { return { $numberDecimal: partOf(this) }; },
  toString() { return 'NumberDecimal("' + partOf(this) + '")'; },
});
`;

const BYTES = String.raw`
const hexOf = (number, digits) => Math.floor(number).toString(16).padStart(digits, '0');
const randomHex = (count) => Array.from({ length: count }, () => hexOf(Math.random() * 16, 1)).join('');

const ObjectId = defineType('ObjectId', (given = hexOf(Date.now() / 1000, 8) + randomHex(16)) => {
  const hex = String(given?.valueOf()).toLowerCase();
  if (!/^[\da-f]{24}$/.test(hex)) refuse(hex.length === 24 ? 10430 : 10448, 'invalid object id');
  return ['objectId', hex];
}, {
  isObjectId: true,
  get str() { return partOf(this); },
  valueOf() { return this.str; },
  equals(other) { return this.str === other.str; },
  getTimestamp() { return new Date(1000 * parseInt(this.str.slice(0, 8), 16)); },
  toJSON() { return { $oid: this.str }; },
  toString() { return 'ObjectId("' + this.str + '")'; },
});
ObjectId.fromDate = (date) => ObjectId(hexOf(date / 1000, 8).padEnd(24, '0'));

const BinData = defineType('BinData', (subtype, text) => {
  if (typeof subtype !== 'number' || (subtype & 255) !== subtype) refuse(2, 'A subtype is from 0 to 255');
  if (text.length % 4 !== 0 || !/^[\w+/]*={0,2}$/.test(text)) refuse(10270, 'invalid base64');
  return ['binData', subtype, Uint8Array.fromBase64(text).toHex()];
}, {
  get type() { return partOf(this); },
  get len() { return this.hex().length / 2; },
  subtype() { return this.type; },
  length() { return this.len; },
  hex() { return partOf(this, 2); },
  base64() { return Uint8Array.fromHex(this.hex()).toBase64(); },
  toJSON() { return { $binary: this.base64(), $type: hexOf(this.type, 2) }; },
  toString() {
    if (this.type !== 4) return 'BinData(' + this.type + ',"' + this.base64() + '")';
    return 'UUID("' + this.hex().replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') + '")';
  },
});
function HexData(subtype, hex) { return BinData(subtype, Uint8Array.fromHex(hex).toBase64()); }
function MD5(hex) { return HexData(5, hex); }
function UUID(text = randomHex(12) + '4' + randomHex(3) + hexOf(8 + Math.random() * 4, 1) + randomHex(15)) {
  const hex = text.replaceAll('-', '');
  return hex.length === 32 ? HexData(4, hex) : refuse(2, 'A UUID has 32 hexadecimal digits');
}
`;

const OTHERS = `
function Timestamp(t = 0, i = 0) {
  if (t >>> 0 !== t || i >>> 0 !== i) refuse(2, 'The parts of a Timestamp are from 0 to 4294967295');
  const value = Object.assign(Object.create(Timestamp.prototype), { t, i });
  encodings.set(value, () => ['timestamp', value.t, value.i]);
  return value;
}
addMembers(Timestamp.prototype, {
  [Symbol.toStringTag]: 'Timestamp',
  getTime() { return this.t; },
  getInc() { return this.i; },
  toJSON() { return { $timestamp: { t: this.t, i: this.i } }; },
  toString() { return 'Timestamp(' + this.t + ', ' + this.i + ')'; },
  tojson() { return this.toString(); },
});

function extremeKey(type, name) {
  const key = function () { return key; };
  encodings.set(key, () => [type]);
  return addMembers(key, {
    toJSON: () => ({ ['$' + type]: 1 }),
    toString: () => '[object ' + name + ']',
    tojson: () => '{ "$' + type + '" : 1 }',
  });
}
const MinKey = extremeKey('minKey', 'MinKey'), MaxKey = extremeKey('maxKey', 'MaxKey');

Object.assign(globalThis, { HexData, MD5, UUID, Timestamp, MinKey, MaxKey });
`;

export const GUEST_TYPES = BASICS + NUMBERS + BYTES + OTHERS;
