/** Runs the file writer of `orrery export` in the browser. It loads with the first download. */

import { cqlRecord } from '../../src/cli/files/csv/cql-csv.ts';
import { escapeFormula } from '../../src/cli/files/csv/csv-values.ts';
import type { Format } from '../../src/cli/files/findings.ts';
import { cqlLines, csvText, jsonText, type Pages } from '../../src/cli/files/item-writer.ts';
import { doubleText } from '../../src/cli/files/mongodump/bson-documents.ts';
import { fieldsOf, isItem, jsonOf, parseItem } from '../api/json.ts';
import { compact } from '../api/json-text.ts';
import { describeContainer, type Page, transfer } from '../api/sql.ts';
import { clausesOf, type ItemSource } from './item-source.ts';

type ReadPage<Row = unknown> = (continuation?: string) => Promise<Page<Row>>;
type Items = { kind: 'items'; source: ItemSource; filter: string };

export type Download = Items | { kind: 'results'; read: ReadPage };

const PAGE_SIZE = 1000;

/** The file's text in pieces. @throws Error for items that an upload of the file would change. */
export async function* writeItems(
  download: Download,
  format: Format,
  onPage: (rows: readonly string[]) => void,
): AsyncGenerator<string> {
  const isCsv = format === 'csv';
  async function* pages(): Pages {
    const all = download.kind === 'items' ? itemPages(download, isCsv) : resultPages(download.read, isCsv);
    for await (const rows of all) {
      onPage(rows);
      yield rows;
    }
  }
  if (!isCsv) return yield* jsonText(pages(), format);
  const lines: string[] = [];
  const spool = { add: (line: string) => lines.push(line), lines: () => lines };
  if (download.kind === 'results')
    return yield* csvText(pages(), spool, { format, firstNames: [], isReport: true });
  const { scope, keyFields } = download.source;
  if (scope.api === 'cassandra') {
    const { columns = [] } = await describeContainer(scope.reader, scope);
    // The byte order mark tells import that a backslash is text, as it is in a spreadsheet.
    yield `\ufeff${cqlRecord(
      columns.map(({ name }) => escapeFormula(name)),
      ',',
      undefined,
      false,
    )}`;
    return yield* cqlLines(pages(), ',', columns, false);
  }
  const api = scope.api === 'sql' ? undefined : scope.api;
  yield* csvText(pages(), spool, { format, api, firstNames: api && keyFields });
}

async function* pagesOf<Row>(read: ReadPage<Row>): AsyncGenerator<Row[]> {
  let page: Page<Row> | undefined;
  do {
    page = await read(page?.continuation);
    yield page.rows;
  } while (page.continuation);
}

/** A spreadsheet gets the plain values that the table of results shows. */
async function* resultPages(read: ReadPage, isCsv: boolean): Pages {
  for await (const rows of pagesOf(read))
    yield rows.map((row) => (isCsv ? JSON.stringify(fieldsOf(row)) : jsonOf(row)));
}

/** The grid's forms of CQL rows and graph elements lack some types, so those come as export reads them. */
async function* itemPages({ source, filter }: Items, isCsv: boolean): Pages {
  const { scope } = source;
  const listed = pagesOf((next) => source.list(filter, next, PAGE_SIZE));
  const exported = (fields: object) =>
    pagesOf((continuation) => transfer<string>(scope.reader, scope, 'read', { ...fields, continuation }));
  if (scope.api === 'cassandra') {
    for await (const rows of exported({ cells: isCsv, text: `${clausesOf(filter)} ALLOW FILTERING` }))
      yield rows.map(compact);
    return;
  }
  if (scope.api !== 'gremlin') {
    for await (const items of listed)
      yield items.map((item) => (scope.api === 'mongo' ? withBareDoubles(jsonOf(item)) : jsonOf(item)));
    return;
  }
  // The list of a graph has only its vertices.
  if (filter.trim() === '') return yield* exported({});
  const { keyFields } = await describeContainer(scope.reader, scope);
  const identityOf = (text: string) => {
    const { properties, ...members } = parseItem(text);
    const values = (members.outV === undefined ? keyFields : ['id', 'outV']).map(
      (name) => members[name] ?? Object(properties)[name],
    );
    return JSON.stringify(values.map((value) => (isItem(value) ? (value.value ?? value['@value']) : value)));
  };
  const wanted = new Set<string>();
  for await (const items of listed) for (const item of items) wanted.add(identityOf(jsonOf(item)));
  for await (const rows of exported({})) yield rows.filter((row) => wanted.has(identityOf(row)));
}

/** The editor wraps each double. A file has them as `mongoexport` writes them. */
function withBareDoubles(json: string): string {
  return json.replace(/\{"\$numberDouble":"([^"]+)"\}/g, (_, digits) => doubleText(Number(digits)));
}
