import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { parse as parseCsv } from 'csv-parse/sync';
import Decimal from 'decimal.js';
import * as fc from 'fast-check';
import { parse } from 'lossless-json';
import { afterAll, expect, test } from 'vitest';
import { openText } from '../files/item-rows.ts';
import { rowsOfPage } from '../files/json-values.ts';
import { bytesInMemory, TextFile } from '../files/text-file.ts';
import { sha256 } from './disk-file.ts';
import { formatItems, withoutSystemProperties } from './export-formats.ts';

const folder = mkdtempSync(join(tmpdir(), 'orrery-round-trip-'));
afterAll(() => rmSync(folder, { recursive: true }));

const SYSTEM = ',"_rid":"r","_self":"s/","_etag":"\\"e\\"","_attachments":"attachments/","_ts":1}';
const TRICKY = [
  '=1',
  "'=1",
  '@a',
  '-',
  '007',
  '1,5',
  '1.2.3',
  'true',
  'null',
  '[1]',
  '[1,2]',
  "'[1]",
  '1.250',
  '{}',
  'ID',
  'sep=;',
  '\ud800',
];
const NUMBERS = [
  '9007199254740993',
  '-9007199254740993',
  '1.50',
  '1.125',
  '1e5',
  '2.0E7',
  '-0',
  '0.1234567890123456789012',
];

const text = fc.oneof(
  fc.constantFrom(...TRICKY),
  fc.string({ unit: fc.constantFrom(...'a1 ,;|\t\r\n"\'=[]\\é\0\ufeff\u2028😀'), maxLength: 5 }),
);
/** JSON texts, so that numbers have digits that no double has. */
const literal = fc.oneof(
  text.map((one) => JSON.stringify(one)),
  fc.constantFrom(...NUMBERS, `[\n${NUMBERS[0]}]`),
  fc.jsonValue({ maxDepth: 2 }).map((value) => JSON.stringify(value, null, 1)),
);
const jsonFile = fc
  .uniqueArray(
    text.filter((name) => name !== 'id'),
    { maxLength: 4 },
  )
  .chain((names) => {
    const members = names.map((name) =>
      fc.option(literal.map((one) => `\r\n ${JSON.stringify(name)}: ${one}`)),
    );
    return fc.array(fc.tuple(...members), { minLength: 1, maxLength: 5 });
  })
  .map((items) => ['json', `[${items.map((members) => `{${members.filter(Boolean)}\n}`)}]`]);
const cell = fc.oneof(
  fc.constantFrom(...NUMBERS, ...TRICKY.filter((one) => !one.includes(',')), '', '5" disk'),
  text.map((one) => `"${one.replaceAll('"', '""')}"`),
);
const csvFile = fc
  .array(fc.tuple(cell, cell), { minLength: 1, maxLength: 5 })
  .map((rows) => ['csv', `id,a,b\n${rows.map((cells, at) => `${at},${cells}\n`).join('')}`]);

function imported(extension, content, options = {}) {
  const path = join(folder, `items.${extension}`);
  writeFileSync(path, content);
  return Array.from(
    openText(new TextFile(bytesInMemory(path, readFileSync(path))), {
      sha256,
      note: () => undefined,
      ...options,
    }).rows,
    (row) => row.text ?? expect.fail(row.problem),
  );
}

/** Numbers compare by their exact value. `__proto__` would not survive this parser as a name. */
function exactValue(json) {
  const safe = json.replaceAll('__proto__', 'proto');
  return parse(safe, undefined, (digits) => ({ number: new Decimal(digits).toString() }));
}

test.each(['json', 'jsonl', 'csv', 'tsv'])(
  'what imports comes back equal from an export as %s, or the export refuses it',
  async (extension) => {
    const [format, delimiter] = extension === 'tsv' ? ['csv', '\t'] : [extension, ','];
    const property = fc.property(fc.oneof(jsonFile, csvFile), async ([kind, content]) => {
      const stored = imported(kind, content);
      // Another client may have stored the item with line breaks.
      const page = `{"Documents":[${stored.map((item) => `{\n${item.slice(1, -1)}${SYSTEM}`)}],"_count":1}`;
      const pages = Readable.from([rowsOfPage(page).map(withoutSystemProperties)]);
      const pieces = [];
      try {
        for await (const piece of formatItems(pages, { format, delimiter })) pieces.push(piece);
      } catch (error) {
        expect(error.message).toContain('CSV cannot hold');
        expect([format, pieces]).toEqual(['csv', []]);
        return;
      }
      const file = pieces.join('');
      const back = imported(extension, file, extension === 'tsv' ? { quotes: true } : {});
      expect(back.map(exactValue), file).toEqual(stored.map(exactValue));
      if (format !== 'csv') return;
      const cells = parseCsv(file, { bom: true, delimiter }).flat();
      expect(
        cells.filter((one) => /^\s*[=+\-@]|^[\t\r]/.test(one) && Number.isNaN(Number(one || 0))),
      ).toEqual([]);
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  },
);
