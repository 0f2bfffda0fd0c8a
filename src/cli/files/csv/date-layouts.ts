/** Parses dates by the layouts of mongoimport's typed headings: Go's, SQL Server's and Oracle's. */
import { RowError } from '../text-file.ts';

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const FIELDS = {
  year: String.raw`\d{4}`,
  shortYear: String.raw`\d\d`,
  monthName: '[a-z]{3,9}',
  weekday: '[a-z]{3,9}',
  month: String.raw`\d\d?`,
  day: String.raw` ?\d\d?`,
  hour: String.raw`\d\d?`,
  minute: String.raw`\d\d?`,
  second: String.raw`\d\d?(?:[.,]\d+)?`,
  half: '[ap]m',
  zone: String.raw`Z|UTC|GMT|[+-]\d\d(?::?\d\d)?`,
};

type Field = keyof typeof FIELDS;

/** How each notation spells the fields. A spelling comes before those with which it begins. */
const NOTATIONS = {
  go: {
    year: '2006',
    shortYear: '06',
    zone: 'MST|[Z-]07(?::?00)?',
    monthName: 'January|Jan',
    weekday: 'Monday|Mon',
    hour: '15|0?3',
    month: '0?1',
    day: '[0_]?2',
    minute: '0?4',
    second: '0?5(?:[.,][09]+)?',
    half: 'PM|pm',
  },
  ms: {
    year: 'yyyy',
    shortYear: 'yy',
    monthName: 'MMMM?',
    weekday: 'dddd?',
    month: 'MM?',
    day: 'dd?',
    hour: 'HH?|hh?',
    minute: 'mm?',
    second: 'ss?(?:[.]f+)?',
    half: 'tt',
    zone: 'z+|K',
  },
  oracle: {
    year: 'YYYY',
    shortYear: 'YY|RR',
    monthName: 'MONTH|MON',
    weekday: 'DAY|DY',
    month: 'MM',
    day: 'DD',
    hour: 'HH(?:12|24)?',
    minute: 'MI',
    second: 'SS(?:[.]FF[1-9]?)?',
    half: '[AP]M',
    zone: 'TZH(?::?TZM)?|TZD',
  },
} satisfies Record<string, Record<Field, string>>;

/** Makes the function that gives a date as ISO text. A date without a zone is in UTC. @throws RowError */
export function dateParser(notation: keyof typeof NOTATIONS, layout: string): (text: string) => string {
  const spellings = Object.entries(NOTATIONS[notation]).map(
    ([field, spelling]) => `(?<${field}>${spelling})`,
  );
  const fields: Field[] = [];
  const tokens = layout.matchAll(new RegExp(`${spellings.join('|')}|.`, notation === 'oracle' ? 'gi' : 'g'));
  const pieces = Array.from(tokens, ({ 0: token, groups = {} }) => {
    const field = Object.keys(groups).find((name) => groups[name] !== undefined) as Field | undefined;
    if (field === undefined) return token.replace(/\W/, '\\$&');
    fields.push(field);
    return `(${FIELDS[field]})`;
  });
  const pattern = new RegExp(`^${pieces.join('')}$`, 'i');
  return (text) => {
    const match = pattern.exec(text);
    const iso = match && isoOf(Object.fromEntries(fields.map((field, at) => [field, match[at + 1]])));
    if (iso === null) throw new RowError(`'${text}' is no date of the form ${layout}`);
    return iso;
  };
}

/** Null for a date that does not exist. */
function isoOf(parts: Partial<Record<Field, string>>): string | null {
  const { shortYear, monthName, half, day = 1, minute = 0, second = '0', zone = '' } = parts;
  const two = (value: string | number) => String(Number(value)).padStart(2, '0');
  const year = parts.year ?? (shortYear ? `${Number(shortYear) < 69 ? 20 : 19}${shortYear}` : '0000');
  const month = monthName ? MONTHS.indexOf(monthName.slice(0, 3).toLowerCase()) + 1 : (parts.month ?? 1);
  const hour = half ? (Number(parts.hour) % 12) + (/p/i.test(half) ? 12 : 0) : (parts.hour ?? 0);
  const [whole = 0, fraction = '0'] = second.split(/[.,]/);
  const [, hours = '+00', minutes = '00'] = /([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  const date = `${year}-${two(month)}-${two(day)}`;
  if (new Date(date).getUTCDate() !== Number(day)) return null;
  return new Date(
    `${date}T${two(hour)}:${two(minute)}:${two(whole)}.${fraction}${hours}:${minutes}`,
  ).toJSON();
}
