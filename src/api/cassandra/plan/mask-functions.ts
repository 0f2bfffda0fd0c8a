/** The functions that obscure a value. */
import { createHash } from 'node:crypto';
import type { Json } from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { isText } from '../types/arithmetic.ts';
import { type CqlType, isCollection, partOf, TYPES } from '../types/cql-type.ts';
import { serialize } from '../types/values.ts';
import type { Builtin, Overload } from './overload.ts';

const { int, text, blob } = TYPES;
const HASHES = /^(md5|sha-?(1|224|256|384|512)|sha3-(224|256|384|512))$/i;

const DEFAULTS: Partial<Record<CqlType['kind'], Json>> = {
  ascii: '****',
  text: '****',
  blob: '0x',
  boolean: false,
  decimal: '0',
  duration: [0, 0, 0],
  inet: '0.0.0.0',
  uuid: '00000000-0000-0000-0000-000000000000',
  timeuuid: '13814000-1dd2-11b2-8080-808080808080',
};

function defaultOf(type: CqlType): Json {
  if (type.scalar) return DEFAULTS[type.kind] ?? 0;
  if (type.dimension) return Array.from({ length: type.dimension }, () => defaultOf(partOf(type, 0)));
  return isCollection(type) ? [] : type.parts.map(defaultOf);
}

/** Defines a function whose first argument has any type, followed by `others` and one `optional` argument. */
function masking(
  overloadOf: (
    type: CqlType,
  ) => Pick<Overload, 'returns' | 'apply'> & { others?: CqlType[]; optional?: CqlType },
): Builtin {
  return (type) => {
    if (type === undefined) return [];
    const { others = [], optional, ...overload } = overloadOf(type);
    const lists = optional ? [others, [...others, optional]] : [others];
    return lists.map((list) => ({ ...overload, parameters: [type, ...list], takesNull: true }));
  };
}

function partialMask(masksInner: boolean): Builtin {
  const apply: Overload['apply'] = ([value = null, begin, end, padding = null]) => {
    const mask = String(padding ?? '*');
    if (mask.length !== 1) refuse(`The padding argument should be single-character, but '${mask}' is not`);
    if (value === null) return null;
    const isInner = (index: number, length: number) => index >= Number(begin) && index < length - Number(end);
    return [...String(value)]
      .map((character, index, { length }) => (isInner(index, length) === masksInner ? mask : character))
      .join('');
  };
  const builtin = masking((type) => ({ returns: type, others: [int, int], optional: type, apply }));
  return (type = text) => (isText(type) ? builtin(type) : []);
}

function hashOf(bytes: Buffer, algorithm: string): string {
  if (!HASHES.test(algorithm)) refuse(`Hash algorithm not found: ${algorithm}`);
  return `0x${createHash(algorithm.replace(/^sha-/i, 'sha')).update(bytes).digest('hex')}`;
}

export const MASK_FUNCTIONS: readonly [string, Builtin][] = [
  ['mask_null', masking((type) => ({ returns: type, apply: () => null }))],
  ['mask_default', masking((type) => ({ returns: type, apply: () => defaultOf(type) }))],
  [
    'mask_replace',
    masking((type) => ({ returns: type, others: [type], apply: (values) => values[1] ?? null })),
  ],
  ['mask_inner', partialMask(true)],
  ['mask_outer', partialMask(false)],
  [
    'mask_hash',
    masking((type) => ({
      returns: blob,
      optional: text,
      apply: ([value = null, algorithm]) =>
        value === null ? null : hashOf(serialize(type, value), String(algorithm ?? 'SHA-256')),
    })),
  ],
];
