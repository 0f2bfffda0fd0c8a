/** The first items of a file, with each column's type. */
import { childOf, type Json, stringifyJson } from '../../../src/base/index.ts';
import { type ColumnType, columnTypesOf } from '../../../src/cli/files/csv/column-types.ts';
import type { FoundColumn } from '../../../src/cli/files/findings.ts';
import { filledCount, flatElement, typesText } from '../../../src/cli/files/preview.ts';
import { formatNumber } from '../../ui/format.ts';
import { type Option, Scroll, Select } from '../../ui/parts.tsx';
import type { Choices } from './choices.ts';
import type { Rows } from './read-items.ts';

const CHARACTERS_SHOWN = 60;
const TYPE_NAMES = { text: 'Text', number: 'Number', boolean: 'Boolean', json: 'JSON', date: 'Date' };

interface Props {
  rows: Rows;
  types?: Choices['types'];
  /** Without it, the types cannot be changed. */
  onTypes?(types: Choices['types']): void;
}

/** The file's own columns, after those that only the items have, such as a generated id. */
function columnsOf({ findings: { columns = [] }, preview }: Rows): (FoundColumn & { isOfFile: boolean })[] {
  const covered = new Set(columns.map(({ path }) => path[0]));
  const others = (preview?.columns ?? []).filter(({ name }) => !covered.has(name));
  return [
    ...others.map(({ name }) => ({ heading: name, path: [name], isAlwaysText: false, isOfFile: false })),
    ...columns.map((column) => ({ ...column, isOfFile: true })),
  ];
}

/** As JSON, so that quotes tell the text "1.250" from a number. */
function cellText(item: Json, path: FoundColumn['path']): string {
  const value = path.reduce<Json | undefined>(childOf, item);
  const text = value === undefined ? '' : stringifyJson(value);
  return text.length > CHARACTERS_SHOWN ? `${text.slice(0, CHARACTERS_SHOWN)}…` : text;
}

export function PreviewGrid({ rows, types, onTypes }: Props) {
  const { api, preview, first } = rows;
  const columns = columnsOf(rows);
  if (preview === undefined || columns.length === 0) return null;
  const surveys = new Map(preview.columns.map((one) => [one.name, one]));
  const summaryOf = ({ path }: FoundColumn) => {
    const survey = path.length === 1 ? surveys.get(String(path[0])) : undefined;
    if (survey === undefined) return undefined;
    const count = filledCount(survey);
    return typesText(survey) + (count < preview.count ? ` in ${formatNumber(count)}` : '');
  };
  const options = columnTypesOf(api).map((type): Option => [type, TYPE_NAMES[type]]);
  const choose = (heading: string, type: string) => {
    const changed = new Map(types).set(heading, type as ColumnType);
    if (type === '') changed.delete(heading);
    onTypes?.(changed.size > 0 ? changed : undefined);
  };
  return (
    <div class="preview">
      <Scroll>
        <table aria-label="First items">
          <thead>
            <tr>
              <th>Line</th>
              {columns.map((column) => (
                <th key={column.heading}>
                  <strong>{column.heading}</strong>
                  <small>{summaryOf(column) ?? '–'}</small>
                  {onTypes && column.isOfFile && !column.isAlwaysText && (
                    <Select
                      label={`Type of ${column.heading}`}
                      isBare
                      value={types?.get(column.heading) ?? ''}
                      options={[['', 'Auto'], ...options]}
                      onChange={(type) => choose(column.heading, type)}
                    />
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {first.map(({ line, item }, at) => (
              <tr key={at}>
                <td class="muted">{line}</td>
                {columns.map(({ heading, path }) => (
                  <td key={heading}>
                    <code>{cellText(api === 'gremlin' ? flatElement(item) : item, path)}</code>
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    </div>
  );
}
