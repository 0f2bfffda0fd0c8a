/**
 * The file of `mongodump --archive`. After its signature come *blocks*: a BSON header, any number of BSON
 * documents, and a terminator. The first block lists the collections. Each later one continues the collection
 * that its header names, or ends it with a checksum. The blocks of several collections alternate.
 */

import { CommandError } from '../../terminal.ts';
import { type FileBytes, hexOf, signatureOf } from '../text-file.ts';
import { extendedJsonOf, lengthAt } from './bson-documents.ts';
import {
  type DumpedCollection,
  dumpedCollection,
  SERVER_COLLECTION,
  SERVER_DATABASES,
} from './collections.ts';

export interface ArchivedCollection extends DumpedCollection {
  readonly database: string;
  /** The documents, as in a `.bson` file. Valid while the archive is open. */
  readonly bytes: FileBytes;
}

/** The documents of one block: where they are in the archive, and where in their collection. */
interface Extent {
  readonly at: number;
  readonly start: number;
  readonly end: number;
}

interface Header {
  readonly db: string;
  readonly collection: string;
  readonly metadata?: string;
  readonly type?: string;
  readonly EOF?: boolean;
  readonly CRC?: { readonly $numberLong: string };
}

const SIGNATURE = '6de29981';
const TERMINATOR = 'ffffffff';
const MARK_BYTES = 4;

export const isArchive = (file: FileBytes): boolean => signatureOf(file) === SIGNATURE;

const nameOf = ({ db, collection }: Header) => (db === '' ? collection : `${db}.${collection}`);
const damaged = ({ path }: FileBytes) =>
  new CommandError(`${path} is an archive of mongodump, but is cut off or damaged`);

/** The collections, and then the views. Checks the whole archive. @throws CommandError */
export function archivedCollections(
  archive: FileBytes,
  note: (message: string) => void,
): ArchivedCollection[] {
  const parsed = (text: () => string) => {
    try {
      return Object(JSON.parse(text()));
    } catch {
      throw damaged(archive);
    }
  };
  const listed: Header[] = [];
  const contents = new Map<string, { extents: Extent[]; checksum: Crc64; isWhole?: boolean }>();
  const headerAt = (at: number): Header =>
    parsed(() => extendedJsonOf(archive.read(at, lengthAt(archive, at) ?? 0)));
  let at = readBlock(archive, MARK_BYTES, (start) => listed.push(headerAt(start))).next;
  while (at < archive.size) {
    const header = headerAt(at);
    const content = contents.get(nameOf(header)) ?? { extents: [], checksum: new Crc64() };
    const block = readBlock(archive, at, (start, length) =>
      content.checksum.add(archive.read(start, length)),
    );
    const start = content.extents.at(-1)?.end ?? 0;
    if (block.size > 0) content.extents.push({ at: block.at, start, end: start + block.size });
    const isWhole = header.EOF === true && header.CRC?.$numberLong === String(content.checksum.value);
    contents.set(nameOf(header), { ...content, isWhole });
    at = block.next;
  }
  const isView = ({ type }: Header) => type === 'view';
  return [...listed.filter((one) => !isView(one)), ...listed.filter(isView)].flatMap((header) => {
    const { db: database, collection, metadata } = header;
    const path = `${archive.path} (${nameOf(header)})`;
    const buckets =
      header.type === 'timeseries' ? contents.get(`${database}.system.buckets.${collection}`) : undefined;
    const content = buckets ?? contents.get(nameOf(header));
    if (!(content?.isWhole ?? isView(header))) throw damaged(archive);
    if (database === '' || SERVER_DATABASES.includes(database) || SERVER_COLLECTION.test(collection)) {
      note(`${path} is skipped, because it belongs to MongoDB's server`);
      return [];
    }
    const dumped = dumpedCollection(
      collection,
      isView(header) ? undefined : path,
      parsed(() => metadata || '{}'),
    );
    return { ...dumped, database, bytes: joined(archive, path, content?.extents ?? []) };
  });
}

/** Visits the documents after the header at `headerAt`. Returns their place, and that of the next block. */
function readBlock(
  archive: FileBytes,
  headerAt: number,
  visit: (at: number, length: number) => void,
): { at: number; size: number; next: number } {
  const at = headerAt + (lengthAt(archive, headerAt) ?? archive.size);
  let end = at;
  for (let length = lengthAt(archive, end); length !== undefined; length = lengthAt(archive, end)) {
    visit(end, length);
    end += length;
  }
  if (hexOf(archive.read(end, MARK_BYTES)) !== TERMINATOR) throw damaged(archive);
  return { at, size: end - at, next: end + MARK_BYTES };
}

/** No document spans two extents, so a read ends with its extent. */
function joined(archive: FileBytes, path: string, extents: readonly Extent[]): FileBytes {
  let place = 0;
  return {
    path,
    isBson: true,
    size: extents.at(-1)?.end ?? 0,
    read(from, count) {
      if (from < (extents[place]?.start ?? Number.POSITIVE_INFINITY)) place = 0;
      while (from >= (extents[place]?.end ?? Number.POSITIVE_INFINITY)) place++;
      const { at, start, end } = extents[place] ?? { at: 0, start: from, end: from };
      return archive.read(at + from - start, Math.min(count, end - from));
    },
  };
}

/** The low and the high half of each byte's remainder, for the reflected polynomial of ECMA-182. */
const CRC_TABLE = Int32Array.from({ length: 512 }, (_, at) => {
  let remainder = BigInt(at >> 1);
  for (let bit = 0; bit < 8; bit++) remainder = (remainder >> 1n) ^ ((remainder & 1n) * 0xc96c5795d7870f42n);
  return Number(BigInt.asIntN(32, remainder >> BigInt(32 * (at & 1))));
});

class Crc64 {
  #low = -1;
  #high = -1;

  add(bytes: Uint8Array): void {
    let [low, high] = [this.#low, this.#high];
    for (let at = 0; at < bytes.length; at++) {
      const row = 2 * ((low ^ (bytes[at] as number)) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ (CRC_TABLE[row] as number);
      high = (high >>> 8) ^ (CRC_TABLE[row + 1] as number);
    }
    [this.#low, this.#high] = [low, high];
  }

  /** Signed, as the archive has it. */
  get value(): bigint {
    return (BigInt(~this.#high) << 32n) | BigInt(~this.#low >>> 0);
  }
}
