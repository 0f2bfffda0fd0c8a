/** The types that a user can give to the columns of a table, in place of those that their cells suggest. */
import { type Json, parseExact } from '../../../base/index.ts';
import { CommandError } from '../../terminal.ts';
import type { OtherApi } from '../item-ids.ts';
import { RowError } from '../text-file.ts';
import type { Cell } from './csv-records.ts';
import {
  type DecimalMark,
  decimalMarkIn,
  groupedNumberIn,
  hasTwoReadings,
  numberIn,
  withAsciiDigits,
} from './csv-values.ts';
import { longIn } from './mongo-csv.ts';

const TYPES = ['text', 'number', 'boolean', 'json', 'date'] as const;
export type ColumnType = (typeof TYPES)[number];

/** Its groups are the day, the time and the zone. */
const ISO_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)(Z|[+-]\d\d:?\d\d)?)?$/;

/** Of the APIs whose cells are typed by a file, only MongoDB has a value for a date. */
export function columnTypesOf(api: OtherApi | undefined): readonly ColumnType[] {
  return TYPES.filter((type) => type !== 'date' || api === 'mongo');
}

/** Reads a list such as `price=number,paid=boolean`. @throws CommandError */
export function parseColumnTypes(list: string): Map<string, ColumnType> {
  return new Map(
    list.split(',').map((entry) => {
      const [, name = '', spelled] = /^(.+)=([^=]*)$/.exec(entry) ?? [];
      const type = TYPES.find((one) => one === spelled?.trim().toLowerCase());
      if (type === undefined)
        throw new CommandError(`--types has '${entry}', not COLUMN=TYPE with one of ${TYPES.join(', ')}`);
      return [name.trim(), type];
    }),
  );
}

export interface TypedColumn {
  readonly name: string;
  readonly type: Exclude<ColumnType, 'text'>;
  readonly api: OtherApi | undefined;
  /** Undefined unless the user has named it, or the file shows it. */
  readonly mark: DecimalMark | undefined;
  /** `1.250` could be either number. */
  readonly isMarkInDoubt: boolean;
}

/** Undefined for an empty cell. @throws RowError if the cell has no value of the column's type. */
export function valueOfType(cell: Cell, column: TypedColumn): Json | undefined {
  const { name, type } = column;
  const text = cell.text.trim();
  if (text === '') return undefined;
  if (text === 'null') return null;
  const value =
    type === 'number' ? (cell.number ?? numberOf(withAsciiDigits(text), column)) : PARSERS[type](text);
  if (value !== undefined) return value;
  const advice = type === 'number' && /^-?\d+[.,][\d.,]+$/.test(text) ? '; see --decimal' : '';
  throw new RowError(`'${text}' in column '${name}' is no ${NOUNS[type]}${advice}`);
}

/** Each pair is true and false. A spreadsheet saves a Boolean cell in its user's language. */
const BOOLEAN_WORDS = [
  'TRUE FALSE, YES NO, 1 0, WAHR FALSCH, VRAI FAUX, VERDADERO FALSO, VERDADEIRO FALSO, VERO FALSO',
  'WAAR ONWAAR, SANT FALSKT, SAND FALSK, SANN USANN, TOSI EPÄTOSI, PRAWDA FAŁSZ, PRAVDA NEPRAVDA',
  'IGAZ HAMIS, DOĞRU YANLIŞ, ИСТИНА ЛОЖЬ',
].flatMap((line) => line.split(/,? /));
const BOOLEANS = new Map(BOOLEAN_WORDS.map((word, at) => [word, at % 2 === 0]));

const NOUNS = { number: 'number', boolean: 'boolean', json: 'JSON', date: 'date such as 2030-12-31' };
const PARSERS: Readonly<Record<'boolean' | 'json' | 'date', (text: string) => Json | undefined>> = {
  boolean: (text) => BOOLEANS.get(text.toUpperCase()),
  json(text) {
    try {
      return parseExact(text);
    } catch {
      return undefined;
    }
  },
  date(text) {
    const [, day, time = '00:00', zone = 'Z'] = ISO_TIME.exec(text) ?? [];
    const date = new Date(`${day}T${time}${zone}`);
    // JavaScript would carry 30 February over into March.
    const exists = !Number.isNaN(date.getTime()) && new Date(String(day)).toISOString().slice(0, 10) === day;
    return exists ? { $date: date.toISOString() } : undefined;
  },
};

function numberOf(spelled: string, { name, api, mark, isMarkInDoubt }: TypedColumn): Json | undefined {
  if (isMarkInDoubt && hasTwoReadings(spelled))
    throw new RowError(`the point of '${spelled}' in column '${name}' may group digits; see --decimal`);
  const text = spelled.replace(/^(?:\+|(-))?0*(?=\d)/, '$1');
  if (/^-?\d+$/.test(text)) return (api === 'mongo' ? longIn(text) : undefined) ?? parseExact(text);
  const signed = text.replace(/e(?=\d)/i, 'e+');
  if (mark !== undefined) return groupedNumberIn(signed, mark) ?? numberIn(signed, mark);
  return numberIn(signed, decimalMarkIn(signed) ?? 'point');
}
