/** The error codes with which mongod 7.0 refuses the malformed options of an operator or a stage. */
import { CODES } from '../bson/index.ts';

type Missing = number | Readonly<Record<string, number>>;
type Row = readonly [names: string, notObject: number, unknown: number, missing?: Missing];

const ROWS: readonly Row[] = [
  ['$reduce', 40075, 40076, { input: 40077, initialValue: 40078, in: 40079 }],
  ['$map', 16878, 16879, { input: 16880, in: 16882 }],
  ['$filter', 28646, 28647, { input: 28648, cond: 28650 }],
  ['$let', 16874, 16875, { vars: 16876, in: 16877 }],
  ['$cond', 16020, 17083, Object.fromEntries(['if', 'then', 'else'].map((name, at) => [name, 17080 + at]))],
  ['$zip', 34460, 34464, 34465],
  ['$sortArray', 2942500, 2942501, { input: 2942502, sortBy: 2942503 }],
  ['$dateToString', 18629, 18534, 18628],
  ['$dateFromString', 40540, 40541, 40542],
  ['$dateToParts', 40524, 40520, 40522],
  ['$dateDiff', 5166301, 5166302, { startDate: 5166303, endDate: 5166304, unit: 5166305 }],
  ['$dateTrunc', 5439007, 5439008, { date: 5439009, unit: 5439010 }],
  ['$dateFromParts', 40519, 40518],
  ['$setField $unsetField', 4161100, 4161101, { field: 4161102, input: 4161109, value: 4161103 }],
  ['$getField', 9, 3041701, { field: 3041702, input: 3041703 }],
  ['$trim $ltrim $rtrim', 50696, 50694, 50695],
  ['$replaceOne $replaceAll', 51751, 51750, { input: 51749, find: 51748, replacement: 51747 }],
  ['$regexMatch $regexFind $regexFindAll', 51103, 31024, { input: 31022, regex: 31023 }],
  ['$dateAdd $dateSubtract', 5166400, 5166401, 5166402],
  ['$year $month $dayOfMonth $dayOfWeek $dayOfYear $hour', 9, 40535, 40539],
  ['$minute $second $millisecond $week $isoWeek $isoWeekYear $isoDayOfWeek', 9, 40535, 40539],
  ['$maxN $minN', 5787900, 5787901, { input: 5787907, n: 5787906 }],
  ['$firstN $lastN', 5787801, 5787901, { input: 5787907, n: 5787906 }],
  ['$top $topN $bottom $bottomN', 5788001, 5788002, { sortBy: 5788005, output: 5788004, n: 5788003 }],
  ['$median', 7436100, 40415, 40414],
  ['$percentile', 7429703, 40415, 40414],
  ['$bucket', 40201, 40197, 40198],
  ['$bucketAuto', 40240, 40245, 40246],
  ['$sample', 28745, 28748, 28749],
  ['$unwind', 15981, 28811, 28812],
  ['$replaceRoot', 40229, 40415, 40414],
  [
    '$graphLookup',
    9,
    40104,
    { from: 9, startWith: 40105, connectFromField: 40105, connectToField: 40105, as: 40105 },
  ],
  ['$out', 16990, 40415, 40414],
  ['$merge', 14, 40415, 40414],
  ['$setWindowFields $fill $densify', 9, 40415, 40414],
  ['$unionWith', 9, 40415, 9],
];
const BY_NAME = new Map(ROWS.flatMap((row) => row[0].split(' ').map((name) => [name, row] as const)));

export const notObjectCode = (name: string): number => BY_NAME.get(name)?.[1] ?? CODES.FailedToParse;

export const unknownOptionCode = (name: string): number => BY_NAME.get(name)?.[2] ?? CODES.FailedToParse;

export function missingOptionCode(name: string, option: string): number {
  const missing = BY_NAME.get(name)?.[3];
  return (typeof missing === 'object' ? missing[option] : missing) ?? CODES.FailedToParse;
}
