/**
 * The long form of a change feed etag: the reader's positions, signed. A position names writes rather than
 * LSNs of one region's log, so it is valid in every region, and in the children of a range that was split.
 *
 * For each range it stores a `ChangePosition`. Most of that is version vectors that differ little from the
 * reader's `seen`, so they are encoded as differences from it.
 */

import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { ByteReader, ByteWriter } from '../../base/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { TokenSeal } from '../requests/token-seal.ts';
import { type ChangePosition, type ReadDependency, union } from './change-position.ts';

export type ChangeMode = 'latest' | 'all';

const FORMAT = 5;
/** The bytes of `FORMAT`, deflated. */
const WIDE_FORMAT = 6;
/** Clients send the token back in a header, and all headers together may take 16 KiB. */
const TOKEN_LENGTH_MAX = 12_288;
/** A longer token is shortened by merging each position's dependencies into one. */
const TOKEN_LENGTH_DETAILED = 4_096;
const NOTHING = new VersionVector();

/** The feed for which a token is valid. */
export interface ChangeIdentity {
  /** Rid of the container. */
  readonly container: string;
  readonly mode: ChangeMode;
}

export interface ChangeToken {
  /** When it was made, in Unix milliseconds. */
  readonly madeMs: number;
  /** One position for each range, in the order in which the next page reads them. */
  readonly places: readonly ChangePosition[];
}

/**
 * The etag as the value of a header, with its quotes.
 * @throws DatabaseError `BadRequest` if the positions of so many ranges do not fit into a header.
 */
export function encodeChangeToken(seal: TokenSeal, identity: ChangeIdentity, token: ChangeToken): string {
  const detailed = encode(seal, identity, token);
  if (detailed.length <= TOKEN_LENGTH_DETAILED) return `"${toDigits(detailed)}"`;
  const text = encode(seal, identity, { ...token, places: token.places.map(withOneFooting) });
  if (text.length <= TOKEN_LENGTH_MAX) {
    const digits = toDigits(text);
    // Only a request for dozens of ranges at once outgrows the header; official clients read by range.
    return `"${digits.length <= TOKEN_LENGTH_MAX ? digits : text}"`;
  }
  throw new DatabaseError(
    'BadRequest',
    'The continuation is too large. Read the change feed one range at a time.',
  );
}

/** For a caller that keeps the etag out of headers. It takes a few bytes for each range. */
export function encodeWideToken(seal: TokenSeal, identity: ChangeIdentity, token: ChangeToken): string {
  const packed = deflateRawSync(bytesOf({ ...token, places: token.places.map(withOneFooting) }));
  return seal.seal(purposeOf(identity), Buffer.concat([Buffer.of(WIDE_FORMAT), packed]));
}

function encode(seal: TokenSeal, identity: ChangeIdentity, token: ChangeToken): string {
  return seal.seal(purposeOf(identity), bytesOf(token));
}

function bytesOf({ madeMs, places }: ChangeToken): Uint8Array {
  const writer = new ByteWriter(128).u8(FORMAT).uint(madeMs).uint(places.length);
  for (const { rangeId, seen, demand, known, since, footings } of places) {
    writer.string(rangeId).u32be(known.life).uint(known.lsn).uint(since);
    encodeNear(NOTHING, seen, writer);
    encodeNear(seen, demand, writer);
    writer.uint(footings.length);
    for (const { from, restsOn } of footings) {
      encodeNear(seen, from, writer);
      encodeNear(seen, restsOn, writer);
    }
  }
  // These come last, where a token may also end. 0 stands for no time.
  for (const { checkedMs } of places)
    writer.uint(checkedMs === undefined ? 0 : 1 + signed(checkedMs - Math.floor(madeMs)));
  return writer.take();
}

/** The Python client silently discards an ETag that is not all digits. */
function toDigits(sealed: string): string {
  return BigInt(`0x${Buffer.from(sealed, 'base64url').toString('hex')}`).toString();
}

/** Reverses `toDigits`. A token in base64 begins with a letter, and is returned unchanged. */
function fromDigits(token: string): string {
  if (!/^\d+$/.test(token)) return token;
  // The number lacks the leading zero of the format byte.
  return Buffer.from(`0${BigInt(token).toString(16)}`, 'hex').toString('base64url');
}

/**
 * Encodes `vector` as its differences from `base`. Equal origins are left out. Differing origins are mostly
 * consecutive, so the lowest bit of each difference says whether an explicit origin follows.
 */
function encodeNear(base: VersionVector, vector: VersionVector, writer: ByteWriter): void {
  const origins = new Set([...base.entries(), ...vector.entries()].map(([origin]) => origin));
  const changed = [...origins].filter((origin) => vector.get(origin) !== base.get(origin));
  writer.uint(changed.length);
  let last = 0;
  for (const origin of changed.sort((a, b) => a - b)) {
    const code = 2 * signed(vector.get(origin) - base.get(origin));
    if (origin === last + 1) writer.uint(code);
    else writer.uint(code + 1).uint(origin);
    last = origin;
  }
}

function decodeNear(base: VersionVector, reader: ByteReader): VersionVector {
  const entries = new Map(base.entries());
  let origin = 0;
  for (let left = reader.uint(); left > 0; left--) {
    const code = reader.uint();
    origin = code % 2 === 0 ? origin + 1 : reader.uint();
    entries.set(origin, base.get(origin) + unsigned(Math.floor(code / 2)));
  }
  return new VersionVector(entries);
}

/** Zigzag encoding: maps an integer to a non-negative one, and keeps small magnitudes small. */
function signed(value: number): number {
  return value >= 0 ? 2 * value : -2 * value - 1;
}

/** Reverses `signed`. */
function unsigned(code: number): number {
  return code % 2 === 0 ? code / 2 : -(code + 1) / 2;
}

/** Merges a position's dependencies into one. The token gets shorter, and a rewind may go further back. */
function withOneFooting(place: ChangePosition): ChangePosition {
  const [first, ...others] = place.footings;
  if (first === undefined || others.length === 0) return place;
  const restsOn = others.reduce((all, footing) => union(all, footing.restsOn), first.restsOn);
  return { ...place, footings: [{ from: first.from, restsOn }] };
}

/** @throws DatabaseError `BadRequest` if the token is of another feed, or was not signed by this account. */
export function decodeChangeToken(
  seal: TokenSeal,
  identity: ChangeIdentity,
  etag: string,
  isWide = false,
): ChangeToken {
  const token = etag.replace(/^"(.*)"$/, '$1');
  const isLong = token.length > TOKEN_LENGTH_MAX;
  const open = (mode: ChangeMode) =>
    isLong && !isWide
      ? undefined
      : seal.open(purposeOf({ ...identity, mode }), isLong ? token : fromDigits(token));
  // The .NET client's estimator reads the latest versions from the position of an all-versions processor.
  const sealed = open(identity.mode) ?? (identity.mode === 'latest' ? open('all') : undefined);
  const body = isWide && sealed?.[0] === WIDE_FORMAT ? inflateRawSync(sealed.subarray(1)) : sealed;
  if (body?.[0] !== FORMAT) {
    throw new DatabaseError(
      'BadRequest',
      'Invalid Continuation Token: the etag is not one of this change feed, or of another container.',
    );
  }
  const reader = new ByteReader(body.subarray(1));
  const madeMs = reader.uint();
  const places: ChangePosition[] = [];
  for (let left = reader.uint(); left > 0; left--) places.push(decodePlace(reader));
  const withTime = (place: ChangePosition): ChangePosition => {
    const code = reader.uint();
    return code === 0 ? place : { checkedMs: madeMs + unsigned(code - 1), ...place };
  };
  return { madeMs, places: reader.remaining === 0 ? places : places.map(withTime) };
}

function decodePlace(reader: ByteReader): ChangePosition {
  const rangeId = reader.string();
  const known = { life: reader.u32be(), lsn: reader.uint() };
  const since = reader.uint();
  const seen = decodeNear(NOTHING, reader);
  const demand = decodeNear(seen, reader);
  const footings: ReadDependency[] = [];
  for (let left = reader.uint(); left > 0; left--)
    footings.push({ from: decodeNear(seen, reader), restsOn: decodeNear(seen, reader) });
  return { rangeId, known, since, seen, demand, footings };
}

function purposeOf({ container, mode }: ChangeIdentity): string {
  return `changes ${container} ${mode}`;
}
