import {
  CODES,
  DateTime,
  doc,
  fail,
  firstName,
  isDoc,
  isNullish,
  Timestamp,
  type Value,
} from '../bson/index.ts';
import {
  addUnits,
  DATE_PARTS,
  type DatePart,
  type DateParts,
  fromWall,
  instantOf,
  joinParts,
  periodsOf,
  unitOf,
  wallOf,
  type Zone,
  zoneOf,
} from './calendar.ts';
import { orOnError } from './conversion.ts';
import { checkFormat, formatDate, ISO_FORMAT, parseDate } from './date-text.ts';
import {
  mismatch,
  type Named,
  named,
  needBoolean,
  needInteger,
  needString,
  nullable,
  type Operator,
  type Operators,
} from './operator.ts';

const WEEKDAYS = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];
const CALENDAR_FIELDS = ['year', 'month', 'day'];
const ISO_FIELDS = ['isoWeekYear', 'isoWeek', 'isoDayOfWeek'];
const TIME_FIELDS = ['hour', 'minute', 'second', 'millisecond'];

const partNamed = (field: string): DatePart => (field === 'day' ? 'dayOfMonth' : (field as DatePart));

/**
 * Builds a date operator that returns null if any operand is null. `startOfWeek` matters only for the unit
 * `week`.
 */
function dated(signature: string, evaluate: (values: Named, zone: Zone, name: string) => Value): Operator {
  return named(`${signature} timezone?`, (values, name) => {
    for (const field in values)
      if (isNullish(values[field]) && (field !== 'startOfWeek' || values.unit === 'week')) return null;
    return evaluate(values, zoneOf(values.timezone), name);
  });
}

function extracting(part: (wall: Date) => Value): Operator {
  const operator = dated('date', ({ date }, zone) => part(wallOf(instantOf(date), zone)));
  return (spec, scope, name) => {
    if (isDoc(spec) && !firstName(spec).startsWith('$')) return operator(spec, scope, name);
    if (Array.isArray(spec) && spec.length !== 1)
      fail(40536, `${name} accepts exactly one argument if given an array`);
    return operator(doc({ date: Array.isArray(spec) ? spec[0] : spec }), scope, name);
  };
}

function periodsFor({ unit, startOfWeek = 'sunday' }: Named, zone: Zone): ReturnType<typeof periodsOf> {
  const given = unit === 'week' ? needString(startOfWeek, 'startOfWeek', 5439015).toLowerCase() : 'sunday';
  const weekday = WEEKDAYS.findIndex((day) => day === given || day.slice(0, 3) === given);
  if (weekday < 0) fail(5439016, `unknown day of week value: ${given}`);
  return periodsOf(unitOf(unit), zone, weekday);
}

const shifting = (sign: number): Operator =>
  dated('startDate unit amount', ({ startDate, unit, amount }, zone, name) => {
    const count = needInteger(amount, name, 5166405, -Infinity, Infinity);
    return new DateTime(addUnits(instantOf(startDate), unitOf(unit), sign * count, zone));
  });

function dateFromParts(values: Named, zone: Zone, name: string): Value {
  if (!('year' in values || 'isoWeekYear' in values))
    fail(40516, `${name} requires either 'year' or 'isoWeekYear'`);
  if ([CALENDAR_FIELDS, ISO_FIELDS].every((fields) => fields.some((field) => field in values)))
    fail(40489, `${name} does not allow mixing natural dates with ISO dates`);
  const parts: DateParts = {};
  for (const field in values) {
    if (field === 'timezone') continue;
    const number = needInteger(values[field], field, 40515, -Infinity, Infinity);
    if (/year/i.test(field)) needInteger(number, field, 40523, 1, 9999);
    else if (!field.endsWith('second')) needInteger(number, field, 31034, -32768, 32767);
    parts[partNamed(field)] = number;
  }
  return new DateTime(fromWall(joinParts(parts), zone));
}

const ofTimestamp = (part: 't' | 'i', code: number): Operator =>
  nullable(1, 1, ([value], name) =>
    value instanceof Timestamp ? BigInt(value[part]) : mismatch(code, name, 'a timestamp', value),
  );

export const DATE_OPERATORS: Operators = {
  ...Object.fromEntries(Object.entries(DATE_PARTS).map(([name, part]) => [`$${name}`, extracting(part)])),
  $isoWeekYear: extracting((wall) => BigInt(DATE_PARTS.isoWeekYear(wall))),
  $dateAdd: shifting(1),
  $dateSubtract: shifting(-1),
  $dateDiff: dated('startDate endDate unit startOfWeek?', (values, zone) => {
    const { numberOf } = periodsFor(values, zone);
    return BigInt(numberOf(instantOf(values.endDate)) - numberOf(instantOf(values.startDate)));
  }),
  $dateTrunc: dated('date unit binSize? startOfWeek?', (values, zone) => {
    const { numberOf, startOf } = periodsFor(values, zone);
    const size = needInteger(values.binSize ?? 1, 'binSize', 5439017, 1, Infinity);
    return new DateTime(startOf(Math.floor(numberOf(instantOf(values.date)) / size) * size));
  }),
  $dateFromParts: dated(
    [...CALENDAR_FIELDS, ...ISO_FIELDS, ...TIME_FIELDS].map((field) => `${field}?`).join(' '),
    dateFromParts,
  ),
  $dateToParts: dated('date iso8601?', ({ date, iso8601 = false }, zone) => {
    const fields = [
      ...(needBoolean(iso8601, 'iso8601', 40521) ? ISO_FIELDS : CALENDAR_FIELDS),
      ...TIME_FIELDS,
    ];
    const wall = wallOf(instantOf(date), zone);
    return new Map(fields.map((field) => [field, DATE_PARTS[partNamed(field)](wall)]));
  }),
  $dateToString: named('date format? timezone? onNull?', (values, name) => {
    const { date, format, timezone } = values;
    const given = isNullish(format) ? undefined : checkFormat(needString(format, name, 18533), false);
    const zone = zoneOf(timezone ?? undefined);
    if (isNullish(date)) return 'onNull' in values ? values.onNull : null;
    if (format === null || timezone === null) return null;
    return formatDate(instantOf(date), given ?? ISO_FORMAT, zone);
  }),
  $dateFromString: named('dateString format? timezone? onNull? onError?', (values, name) => {
    const { dateString, format, timezone, onError } = values;
    const given = isNullish(format) ? undefined : checkFormat(needString(format, name, 40684), true);
    const zone = isNullish(timezone) ? undefined : zoneOf(timezone);
    if (isNullish(dateString)) return 'onNull' in values ? values.onNull : null;
    return orOnError('onError' in values ? () => onError : undefined, () => {
      const text = needString(dateString, name, CODES.ConversionFailure);
      return format === null || timezone === null ? null : parseDate(text, given, zone);
    });
  }),
  $tsSecond: ofTimestamp('t', 5687301),
  $tsIncrement: ofTimestamp('i', 5687302),
};
