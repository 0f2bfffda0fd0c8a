import { strToU8, zipSync } from 'fflate';

/** The bytes of an .xlsx file with the sheets S0, S1 and so on. Each table is a list of rows. */
export function workbookOf(...tables) {
  const cellOf = (value) =>
    typeof value === 'number' ? `<c><v>${value}</v></c>` : `<c t="inlineStr"><is><t>${value}</t></is></c>`;
  const rowsOf = (table) => table.map((row) => `<row>${row.map(cellOf).join('')}</row>`).join('');
  const sheets = tables.map((_, at) => `<sheet name="S${at}" r:id="${at}"/>`).join('');
  const links = tables.map((_, at) => `<Relationship Id="${at}" Type="x/worksheet" Target="${at}.xml"/>`);
  const parts = [
    ['xl/workbook.xml', `<workbook xmlns:r="r"><sheets>${sheets}</sheets></workbook>`],
    ['xl/_rels/workbook.xml.rels', `<Relationships>${links.join('')}</Relationships>`],
    ...tables.map((table, at) => [`xl/${at}.xml`, `<worksheet>${rowsOf(table)}</worksheet>`]),
  ];
  return zipSync(Object.fromEntries(parts.map(([name, xml]) => [name, strToU8(xml)])));
}
