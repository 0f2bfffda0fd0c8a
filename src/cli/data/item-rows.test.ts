import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { formatItems } from './export-formats.ts';
import { openItems } from './item-rows.ts';
import { jsonValues } from './json-values.ts';

const folder = mkdtempSync(join(tmpdir(), 'orrery-rows-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** The items, with the line number in place of each bad row. */
function read(extension, content, options = {}) {
  const path = join(folder, `items.${extension}`);
  writeFileSync(path, content);
  const { rows } = openItems(path, { note: () => undefined, ...options });
  return Array.from(rows, (row) => ('problem' in row ? row.line : JSON.parse(row.text)));
}

const CSV = 'id,name,zip,price\n1,Zoë €,007,1.5\n2,Al,12345,20\n';
const utf16 = (text) => Buffer.from(text, 'utf16le');

test.each([
  ['a byte order mark', `\ufeff${CSV}`],
  ['UTF-16 and tabs', utf16(`\ufeff${CSV.replaceAll(',', '\t')}`)],
  ['big-endian UTF-16 without a mark', utf16(CSV).swap16()],
  ['Windows-1252', Buffer.from(CSV.replace('€', '\x80'), 'latin1')],
  ['CRLF and empty rows', CSV.replaceAll('\n', '\r\n\r\n,,,\r\n')],
  ['CR', CSV.replaceAll('\n', '\r')],
  ['semicolons and decimal commas', `sep=;\n${CSV.replaceAll(',', ';').replace('.', ',')}`],
  ['titles', `Orders, March\nDraft,,,\n\n${CSV}`],
  ['every cell quoted', CSV.replace(/[^,\n]+/g, '"$&"')],
  ['spaces and trailing delimiters', CSV.replaceAll(',', ', ').replaceAll('\n', ',\n').replace('id', 'ID')],
])('CSV with %s', (_, content) => {
  expect(read('csv', content)).toEqual([
    { id: '1', name: 'Zoë €', zip: '007', price: 1.5 },
    { id: '2', name: 'Al', zip: '12345', price: 20 },
  ]);
});

test('a bad CSV row is named by its line, and the rest is read', () => {
  expect(read('csv', 'id,v\na,"x\r\ny"\nb,1,2\nc,"open\nd,"shut"\ne,5" disk\nf\n')).toEqual([
    { id: 'a', v: 'x\r\ny' },
    4,
    5,
    { id: 'd', v: 'shut' },
    { id: 'e', v: '5" disk' },
    8,
  ]);
});

test('an ambiguous number is reported, and options decide it', () => {
  const notes = [];
  const csv = 'id;v\na;1,234\n';
  expect(read('csv', csv, { note: (note) => notes.push(note) })[0].v).toBe('1,234');
  expect(notes).toEqual([expect.stringMatching(/line 2: '1,234'.*--decimal/)]);
  expect(read('csv', csv, { decimal: 'comma' })[0].v).toBe(1.234);
  expect(read('csv', csv, { decimal: 'point' })[0].v).toBe(1234);
  read('csv', 'id,v\na,n/a\nb,1\n', { note: (note) => notes.push(note) });
  expect(notes[1]).toContain("line 2: 'n/a' in column 'v' stays text");
  expect(read('csv', CSV, { text: 'price' })[0].price).toBe('1.5');
});

test.each(['{"id":"b"', '{"id":"b}', '{"id":b}', '{"v":[1}', '7', 'oops'])('JSON goes on after %s', (bad) => {
  const expected = [{ id: 'a' }, 3, { id: '3' }];
  expect(read('json', `[\n{"id":"a"},\n${bad},\n{"id":3}\n]`)).toEqual(expected);
  expect(read('jsonl', `{"id":"a"}\n\n${bad}\n{"id":3}`)).toEqual(expected);
});

test('a truncated array, a repeated heading and a workbook are refused', () => {
  expect(() => read('json', '[{"id":"a"},')).toThrow('inside its array');
  expect(() => read('csv', 'id,v,v\n1,2,3')).toThrow("'v' twice");
  expect(() => read('xlsx', 'PK\x03\x04')).toThrow('save it as CSV');
});

test('generated ids are distinct, and the same at every import', () => {
  const items = read('csv', 'a,b\n1,2\n1,2\n');
  expect(items[0].id).not.toBe(items[1].id);
  expect(read('csv', 'a,b\n1,2\n1,2\n')).toEqual(items);
});

test('an array is cut into its elements wherever the chunks end', () => {
  fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.nat(2), fc.nat(200), (values, indent, cut) => {
      const json = JSON.stringify(values, null, indent);
      const found = jsonValues([json.slice(0, cut), json.slice(cut)]);
      expect(Array.from(found, ({ text }) => JSON.parse(text))).toEqual(JSON.parse(json));
    }),
  );
});

test.each(['json', 'jsonl', 'csv'])('an export as %s is imported as it was', async (format) => {
  const values = ['=1+1', "'=1", '@x', '007', '42', 42, -1.5, '', ' a\n"b" ', null, true, [1], { a: 'b' }];
  const items = [{ id: 'none' }, ...values.map((value, at) => ({ id: `${at}`, '=v': value }))];
  const pages = Readable.from(items.map((item) => [JSON.stringify(item)]));
  const exported = await readText(formatItems(pages, format));
  expect(read(format, exported)).toEqual(items);
  if (format === 'csv') expect(exported).not.toMatch(/(^|,)"?[=@]/m);
});

const LONG = '9007199254740993';

test.each([
  ['json', `{"id":1,"t":${LONG}}`, `{"id":"1","t":${LONG}}`],
  ['json', `{"id":${LONG}}`, `{"id":"${LONG}"}`],
  ['json', `{"Documents":[{"id":"1","t":[${LONG}]}]}`, `{"id":"1","t":[${LONG}]}`],
  ['csv', `id,t\n1,[${LONG}]\n`, `{"id":"1","t":[${LONG}]}`],
])('import keeps the digits of a long integer: %s %s', (extension, content, text) => {
  const path = join(folder, `long.${extension}`);
  writeFileSync(path, content);
  expect([...openItems(path, { note: () => undefined }).rows]).toMatchObject([{ text }]);
});

test('CSV export keeps the digits of a long integer', async () => {
  const pages = Readable.from([[`{"id":"1","t":${LONG},"a":[${LONG}]}`]]);
  expect(await readText(formatItems(pages, 'csv'))).toContain(`"1",${LONG},[${LONG}]`);
});
