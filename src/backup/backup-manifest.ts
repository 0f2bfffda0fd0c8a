/**
 * A backup in a bucket is a set of objects:
 *
 *   manifest                   the catalog, and the objects of every other blob; replaced with If-Match
 *   data/<generation>-<uuid>   an immutable piece of a blob
 *   restores/<uuid>            a running restore
 *
 * The manifest is a CRC-32 in hex, a line break, and JSON.
 */
import { crc32 } from 'node:zlib';
import { BlobDamagedError, type ObjectStore } from '../log/index.ts';
import { BackupError } from './backup-catalog.ts';

export const MANIFEST = 'manifest';
export const DATA = 'data/';
const FORMAT = 1;
const CHECKSUM_CHARACTERS = 8;

/** An object below `data/`. Its blob may use fewer bytes than it has. */
export type Piece = readonly [name: string, sizeBytes: number];

export interface Manifest {
  /** Each run of `orrery backup` increments it, which fences the previous run. */
  readonly generation: number;
  readonly run: string;
  /** Counts the run's attempts to write the manifest, so that no two have the same etag. */
  readonly serial: number;
  /** Set when the run has ended. */
  readonly isClosed?: boolean;
  /** In base64. */
  readonly catalog: string | undefined;
  readonly blobs: Readonly<Record<string, readonly Piece[]>>;
}

const checksumOf = (json: Uint8Array) => crc32(json).toString(16).padStart(CHECKSUM_CHARACTERS, '0');

export function encodeManifest(manifest: Manifest): Buffer {
  const json = Buffer.from(JSON.stringify({ format: FORMAT, ...manifest }));
  return Buffer.concat([Buffer.from(`${checksumOf(json)}\n`), json]);
}

/** Undefined if there is none. @throws BlobDamagedError, and BackupError for a newer format. */
export async function readManifest(
  store: ObjectStore,
): Promise<{ manifest: Manifest; etag: string } | undefined> {
  const found = await store.get(MANIFEST);
  if (found === undefined) return undefined;
  const json = found.bytes.subarray(CHECKSUM_CHARACTERS + 1);
  if (found.bytes.toString('latin1', 0, CHECKSUM_CHARACTERS) !== checksumOf(json))
    throw new BlobDamagedError(`${store.url}/${MANIFEST} is damaged, or is not that of a backup`);
  const { format, ...manifest } = JSON.parse(json.toString()) as Manifest & { format: number };
  if (format <= FORMAT) return { manifest, etag: found.etag };
  throw new BackupError(`the backup's manifest has format ${format}; this version reads up to ${FORMAT}`);
}

export function sizeOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0);
}

/** The pieces of a blob's first `sizeBytes`. */
export function piecesBefore(pieces: readonly Piece[], sizeBytes: number): Piece[] {
  const kept: Piece[] = [];
  let remaining = sizeBytes;
  for (const [name, size] of pieces) {
    if (remaining > 0) kept.push([name, Math.min(size, remaining)]);
    remaining -= size;
  }
  return kept;
}

const FAN_IN = 8;
/** The highest size tier that is merged. Pieces of 2 MiB and more lie above it. */
const TIER_MAX = 6;
const tierOf = (sizeBytes: number) => Math.floor(Math.log2(sizeBytes) / Math.log2(FAN_IN));

/**
 * How many of a blob's last pieces to merge with `addedBytes` new ones. A continuous backup appends every
 * second, so merging by tiers keeps the manifest short, and copies each byte once for each tier.
 */
export function mergeCount(pieces: readonly Piece[], addedBytes: number): number {
  let [count, bytes] = [0, addedBytes];
  for (let tier = tierOf(addedBytes); tier <= TIER_MAX; tier = Math.max(tier + 1, tierOf(bytes))) {
    const start = pieces.findLastIndex(([, size]) => tierOf(size) > tier) + 1;
    const run = pieces.slice(start);
    if (run.filter(([, size]) => tierOf(size) === tier).length < FAN_IN - 1) break;
    [count, bytes] = [run.length, addedBytes + sizeOf(run)];
  }
  return count;
}
