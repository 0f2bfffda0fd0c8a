import { DatabaseError } from '../../errors/index.ts';
import { type Instant, toFields } from './date-time.ts';

/** A format is compiled and applied without yielding, so its length is limited. */
const FORMAT_LENGTH_MAX = 4_096;

type FormattedFields = ReturnType<typeof toFields>;
type Piece = (fields: FormattedFields) => string;

/** A compiled date format. */
export type DateFormat = readonly Piece[];

/**
 * Compiles the custom format specifiers of .NET, in its invariant culture: `d`, `dd`, `f` to `fffffff`,
 * `F` to `FFFFFFF` (without trailing zeros), `g`, `h`, `H`, `K`, `m`, `M`, `MM`, `s`, `t`, `y` to `yyyy`,
 * `z`. A longer run of a letter acts like its longest form. `\` escapes the next character, and quotes
 * enclose literal text; every other character is literal. Returns undefined for a format that ends inside
 * quotes or after `\`.
 *
 * @throws DatabaseError `BadRequest` when it has more than 4,096 characters.
 */
export function compileDateFormat(format: string): DateFormat | undefined {
  if (format.length > FORMAT_LENGTH_MAX) {
    const message = `The format of DateTimeFormat has more than ${FORMAT_LENGTH_MAX} characters.`;
    throw new DatabaseError('BadRequest', message);
  }
  const pieces: Piece[] = [];
  for (let i = 0; i < format.length;) {
    const character = format.charAt(i);
    if (character === '\\') {
      if (i + 1 >= format.length) return undefined;
      pieces.push(literal(format.charAt(i + 1)));
      i += 2;
    } else if (character === '"' || character === "'") {
      const close = format.indexOf(character, i + 1);
      if (close < 0) return undefined;
      pieces.push(literal(format.slice(i + 1, close)));
      i = close + 1;
    } else {
      let end = i + 1;
      while (end < format.length && format.charAt(end) === character) end++;
      pieces.push(specifier(character, end - i));
      i = end;
    }
  }
  return pieces;
}

export function formatWith(format: DateFormat, instant: Instant): string {
  const fields = toFields(instant);
  let text = '';
  for (const piece of format) text += piece(fields);
  return text;
}

function literal(text: string): Piece {
  return () => text;
}

function specifier(character: string, count: number): Piece {
  const padded = (field: (fields: FormattedFields) => number, width = Math.min(count, 2)): Piece => {
    return (fields) => String(field(fields)).padStart(width, '0');
  };
  switch (character) {
    case 'd':
      return padded(({ day }) => day);
    case 'M':
      return padded(({ month }) => month);
    case 'y':
      return count > 2 ? padded(({ year }) => year, Math.min(count, 4)) : padded(({ year }) => year % 100);
    case 'H':
      return padded(({ hour }) => hour);
    case 'h':
      return padded(({ hour }) => hour % 12 || 12);
    case 'm':
      return padded(({ minute }) => minute);
    case 's':
      return padded(({ second }) => second);
    case 't':
      return ({ hour }) => (hour < 12 ? 'AM' : 'PM').slice(0, Math.min(count, 2));
    case 'f':
      return (fields) => fractionOf(fields, count);
    case 'F':
      return (fields) => fractionOf(fields, count).replace(/0+$/, '');
    case 'g':
      return () => 'A.D.';
    case 'K':
      return () => 'Z'.repeat(count);
    case 'z':
      return () => ['+0', '+00', '+00:00'][Math.min(count, 3) - 1] ?? '';
    case '%':
      // In .NET, `%` marks a single letter as a custom specifier. Here every letter is one already.
      return () => '';
    default:
      return literal(character.repeat(count));
  }
}

function fractionOf({ fraction }: FormattedFields, digits: number): string {
  return String(fraction).padStart(7, '0').slice(0, digits);
}
