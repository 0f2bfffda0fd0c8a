/** Runs the file readers of `orrery import` in the browser. They load with the first upload. */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { OtherApi } from '../../../src/cli/files/item-ids.ts';
import { openItems, type ReadOptions } from '../../../src/cli/files/item-rows.ts';
import { seriesOf } from '../../../src/cli/files/mongodump/collections.ts';
import { filledCount, Preview, typesText } from '../../../src/cli/files/preview.ts';
import { KeyCheck, type KeyRules } from '../../../src/cli/files/row-keys.ts';
import { type BadRow, bytesInMemory, type FileBytes } from '../../../src/cli/files/text-file.ts';
import { sleep } from '../../api/http.ts';
import { type Scope, segmentsOf } from '../../api/items.ts';
import { describeContainer } from '../../api/sql.ts';
import { formatBytes, formatCount, formatNumber } from '../../ui/format.ts';
import { Table } from '../../ui/parts.tsx';
import type { Report } from '../../ui/tasks.tsx';
import { keyPathsOf } from '../item-source.ts';

/** Reading this many items takes a few frames, after which the page gets a turn. */
const READ_AT_ONCE = 5000;
const NOTES_MAX = 8;
const ITEM_CHARACTERS_SHOWN = 400;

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

/** The user's choices for a file that can be read in several ways. */
export type Answers = Pick<ReadOptions, 'encoding' | 'sheet'>;

/** As `readRows`, for an existing container. */
export async function readItems(scope: Scope, bytes: FileBytes, report: Report, answers: Answers = {}) {
  const describe = async (api?: OtherApi) => api && describeContainer(scope.reader, { ...scope, api });
  const api = scope.api === 'sql' ? undefined : scope.api;
  const description = await describe(api);
  return readRows(bytes, report, {
    ...answers,
    api,
    otherApis: api ? [] : ['gremlin'],
    cqlColumns: description?.columns,
    series: seriesOf(description),
    paths: keyPathsOf(scope).map(segmentsOf),
    keyFieldsOf: async (found) => (await describe(found))?.keyFields,
  });
}

const withCommand = (message: string) => message.replace(/see --/, 'see orrery import --');
const refusalOf = ({ line, problem }: BadRow) =>
  new Error(`Nothing was uploaded. Line ${line}: ${withCommand(problem)}.`);

interface Reading
  extends Pick<ReadOptions, 'api' | 'otherApis' | 'cqlColumns' | 'series'>,
    Answers,
    Pick<KeyRules, 'paths'> {
  keyFieldsOf(api: OtherApi | undefined): Promise<string[] | undefined>;
}

/** The JSON texts of the items, the reader's guesses and a preview. @throws Error for the first bad row. */
export async function readRows(
  bytes: FileBytes,
  report: Report,
  { paths, keyFieldsOf, ...options }: Reading,
) {
  const notes: string[] = [];
  const note = (message: string) => {
    if (notes.length < NOTES_MAX) notes.push(withCommand(message));
  };
  const { api, format, rows } = await openItems(bytes, {
    ...options,
    keyNames: paths.map(([name = '']) => name),
    sha256: (text) => bytesToHex(sha256(utf8ToBytes(text))),
    note,
  }).catch((error: Error) => {
    throw Object.assign(error, { message: withCommand(error.message) });
  });
  const keyFields = await keyFieldsOf(api);
  const keys = new KeyCheck({ api, link: '', paths, keyFields, note, placeOf: (line) => `line ${line}` });
  const preview = new Preview(api, options.cqlColumns);
  const texts: string[] = [];
  for (const row of rows) {
    if ('problem' in row) throw refusalOf(row);
    const bad = keys.check(row);
    if (bad !== undefined) throw refusalOf(bad);
    preview.add(row);
    if (texts.push(row.text) % READ_AT_ONCE !== 0) continue;
    report(formatCount(texts.length, 'item'));
    await sleep(0);
  }
  return { api, format, texts, notes, details: <Details preview={preview} /> };
}

function Details({ preview: { columns, first } }: { preview: Preview }) {
  const shown = (text: string) =>
    text.length > ITEM_CHARACTERS_SHOWN ? `${text.slice(0, ITEM_CHARACTERS_SHOWN)}…` : text;
  return (
    <div class="stack preview">
      <Table
        head={['Column', 'Items', 'Type']}
        rows={columns.map((one) => [one.name, formatNumber(filledCount(one)), typesText(one)])}
      />
      <Table head={['First items']} rows={first.map((text) => [<code key="item">{shown(text)}</code>])} />
    </div>
  );
}
