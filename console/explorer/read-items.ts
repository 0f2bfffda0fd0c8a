/** Runs the file readers of `orrery import` in the browser. They load with the first upload. */
import { sha256 } from '@noble/hashes/sha2';
import { bytesToHex } from '@noble/hashes/utils';
import type { CqlColumn } from '../../src/cli/files/cql-csv.ts';
import { openItems } from '../../src/cli/files/item-rows.ts';
import { bytesInMemory } from '../../src/cli/files/text-file.ts';
import { sleep } from '../api/http.ts';
import { type Scope, segmentsOf } from '../api/items.ts';
import { transfer } from '../api/sql.ts';
import { formatBytes, formatCount } from '../ui/format.ts';
import type { Report } from '../ui/tasks.tsx';

/** Reading this many items takes a few frames, after which the page gets a turn. */
const READ_AT_ONCE = 5000;
const NOTES_MAX = 8;

async function unpacked(file: File, bytesMax: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) return bytes;
  const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
  const parts: BlobPart[] = [];
  for (let size = 0; size <= bytesMax; ) {
    const { done, value } = await reader.read().catch(() => {
      throw new Error('The browser cannot unpack this file. It may be damaged; try "orrery import".');
    });
    if (done) return new Uint8Array(await new Blob(parts).arrayBuffer());
    parts.push(value);
    size += value.length;
  }
  throw new Error(`Use "orrery import" for more than ${formatBytes(bytesMax)}.`);
}

/** The JSON texts of the items, and the reader's guesses. @throws Error for the first bad row. */
export async function readItems(scope: Scope, file: File, bytesMax: number, report: Report) {
  const notes: string[] = [];
  const described =
    scope.api === 'cassandra'
      ? await transfer<{ columns: CqlColumn[] }>(scope.reader, scope, 'describe')
      : [];
  const { rows } = await openItems(bytesInMemory(file.name, await unpacked(file, bytesMax)), {
    api: scope.api === 'sql' ? undefined : scope.api,
    keyNames: scope.partitionKey.map((path) => segmentsOf(path)[0] ?? ''),
    cqlColumns: described[0]?.columns,
    sha256: (text) => bytesToHex(sha256(text)),
    note(message) {
      if (notes.length < NOTES_MAX) notes.push(message.replace(/see --/, 'see orrery import --'));
    },
  });
  const texts: string[] = [];
  for (const row of rows) {
    if ('problem' in row) throw new Error(`Nothing was uploaded. Line ${row.line}: ${row.problem}.`);
    if (texts.push(row.text) % READ_AT_ONCE !== 0) continue;
    report(formatCount(texts.length, 'item'));
    await sleep(0);
  }
  return { texts, notes };
}
