/** Runs the file readers of `orrery import` in the browser. They load with the first upload. */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Findings } from '../../../src/cli/files/findings.ts';
import type { ItemRow, OtherApi } from '../../../src/cli/files/item-ids.ts';
import { openItems, type ReadOptions } from '../../../src/cli/files/item-rows.ts';
import { seriesOf } from '../../../src/cli/files/mongodump/collections.ts';
import { Preview } from '../../../src/cli/files/preview.ts';
import { KeyCheck, type KeyRules } from '../../../src/cli/files/row-keys.ts';
import { type BadRow, bytesInMemory, type FileBytes } from '../../../src/cli/files/text-file.ts';
import { sleep } from '../../api/http.ts';
import { type Scope, segmentsOf } from '../../api/items.ts';
import { describeContainer } from '../../api/sql.ts';
import { formatBytes, formatCount } from '../../ui/format.ts';
import type { Report } from '../../ui/tasks.tsx';
import { keyPathsOf } from '../item-source.ts';
import type { Choices } from './choices.ts';

/** Reading this many items takes a few frames, after which the page gets a turn. */
const READ_AT_ONCE = 5000;
const NOTES_MAX = 8;
const ROWS_SHOWN = 20;

export async function unpacked(file: File, bytesMax: number): Promise<FileBytes> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytesInMemory(file.name, bytes);
  const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
  const parts: BlobPart[] = [];
  for (let size = 0; size <= bytesMax;) {
    const { done, value } = await reader.read().catch(() => {
      throw new Error('The browser cannot unpack this file. It may be damaged; try "orrery import".');
    });
    if (done) return bytesInMemory(file.name, new Uint8Array(await new Blob(parts).arrayBuffer()));
    parts.push(value);
    size += value.length;
  }
  throw new Error(`Use "orrery import" for more than ${formatBytes(bytesMax)}.`);
}

/** What the container demands of a file. */
export interface Target
  extends Pick<ReadOptions, 'api' | 'otherApis' | 'cqlColumns' | 'series'>,
    Pick<KeyRules, 'paths'> {
  keyFieldsOf(api: OtherApi | undefined): Promise<string[] | undefined>;
}

export async function targetOf(scope: Scope): Promise<Target> {
  const describe = async (api?: OtherApi) => api && describeContainer(scope.reader, { ...scope, api });
  const api = scope.api === 'sql' ? undefined : scope.api;
  const description = await describe(api);
  return {
    api,
    otherApis: api ? [] : ['gremlin'],
    cqlColumns: description?.columns,
    series: seriesOf(description),
    paths: keyPathsOf(scope).map(segmentsOf),
    keyFieldsOf: async (found) => (found === api ? description : await describe(found))?.keyFields,
  };
}

/** A file in one reading. With a `problem`, the other fields cover only the part before it. */
export interface Rows {
  api?: OtherApi;
  format?: string;
  /** The JSON of each item. */
  texts: string[];
  first: ItemRow[];
  preview?: Preview;
  findings: Findings;
  notes: string[];
  problem?: Error;
}

const errorOf = ({ line, problem }: BadRow) => new Error(`Line ${line}: ${problem}.`);

/** Reads up to the first bad row, or until `signal` aborts. Never rejects. */
export async function readRows(
  bytes: FileBytes,
  report: Report,
  { paths, keyFieldsOf, repeats, ...options }: Target & Choices,
  signal?: AbortSignal,
): Promise<Rows> {
  const read: Rows = { texts: [], first: [], findings: {}, notes: [] };
  const note = (message: string) => {
    if (read.notes.length < NOTES_MAX) read.notes.push(message);
  };
  try {
    const { api, format, rows } = await openItems(bytes, {
      ...options,
      keyNames: paths.map(([name = '']) => name),
      sha256: (text) => bytesToHex(sha256(utf8ToBytes(text))),
      note,
      found: (findings) => Object.assign(read.findings, findings),
    });
    const preview = new Preview(api, options.cqlColumns);
    Object.assign(read, { api, format, preview });
    const keyFields = await keyFieldsOf(api);
    const placeOf = (line: number) => `line ${line}`;
    const keys = new KeyCheck({ api, link: '', paths, keyFields, repeats, note, placeOf });
    // The writes of one request have no order, so only the last row of a key is sent.
    const places = new Map<string, number>();
    for (const row of rows) {
      if ('problem' in row) throw errorOf(row);
      const identity = keys.identityOf(row);
      const place = places.get(identity) ?? read.texts.length;
      if (place < ROWS_SHOWN) read.first[place] = row;
      const bad = keys.check(row, identity);
      if (place === read.texts.length) preview.add(row);
      if (bad !== undefined) throw errorOf(bad);
      if (repeats === 'replace') places.set(identity, place);
      read.texts[place] = row.text;
      if ((place + 1) % READ_AT_ONCE !== 0) continue;
      report(formatCount(read.texts.length, 'item'));
      await sleep(0);
      signal?.throwIfAborted();
    }
  } catch (error) {
    read.problem = error as Error;
  }
  return read;
}
