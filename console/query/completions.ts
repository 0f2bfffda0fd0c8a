/** The words that the query editor offers. */
import { type Item, isItem } from '../api/json.ts';
import type { Completion } from '../ui/code-mirror.ts';
import type { Language } from './statements.ts';

const PATHS_MAX = 500;
const IDENTIFIER = /^[\p{L}_][\p{L}\d_]*$/u;

const MONGO_OPERATORS =
  '$eq $ne $gt $gte $lt $lte $in $nin $and $or $nor $not $exists $type $all $elemMatch $size $expr $regex $text ' +
  '$match $sort $skip $limit $sample $project $addFields $set $unset $replaceRoot $unwind $group $count ' +
  '$sortByCount $bucket $facet $lookup $unionWith $out $merge $sum $avg $min $max $first $last $push $addToSet ' +
  '$inc $pull $cond $ifNull $concat $dateToString';
const MONGO_FUNCTIONS = 'ObjectId ISODate NumberInt NumberLong NumberDecimal Double UUID';

const WORDS: Record<Language, [keywords: string, functions: string]> = {
  sql: [
    'SELECT DISTINCT TOP VALUE FROM JOIN IN WHERE AND OR NOT LIKE BETWEEN EXISTS AS GROUP ORDER BY RANK ASC DESC ' +
      'OFFSET LIMIT',
    'COUNT SUM AVG MIN MAX CONTAINS STARTSWITH ENDSWITH LOWER UPPER LENGTH CONCAT SUBSTRING REPLACE TRIM ' +
      'RegexMatch ToString ARRAY_CONTAINS ARRAY_LENGTH ARRAY_SLICE IS_DEFINED IS_NULL IS_NUMBER IS_STRING IS_ARRAY ' +
      'ABS ROUND FLOOR CEILING IIF DateTimeAdd DateTimeDiff GetCurrentDateTime ST_DISTANCE ST_WITHIN ' +
      'VectorDistance FullTextContains FullTextScore',
  ],
  mongo: [MONGO_OPERATORS, MONGO_FUNCTIONS],
  command: [
    `${MONGO_OPERATORS} find filter projection sort limit aggregate pipeline cursor count distinct insert documents ` +
      'update updates delete deletes findAndModify createIndexes listIndexes dropIndexes collStats dbStats explain',
    MONGO_FUNCTIONS,
  ],
  cassandra: [
    'SELECT DISTINCT JSON FROM WHERE AND IN CONTAINS ORDER GROUP BY ASC DESC LIMIT ALLOW FILTERING INSERT INTO ' +
      'VALUES UPDATE SET DELETE USING TTL IF NOT EXISTS CREATE ALTER TABLE INDEX BEGIN APPLY BATCH',
    'count min max sum avg token writetime now uuid toTimestamp toJson fromJson',
  ],
  gremlin: [
    '',
    'V E has hasLabel hasId hasNot out in both outE inE bothE outV inV otherV values valueMap elementMap ' +
      'properties id label count limit range order by dedup where not and or is group groupCount project select as ' +
      'path repeat times until emit union coalesce fold unfold addV addE property to from drop gt gte lt lte neq ' +
      'within between executionProfile',
  ],
  table: ['eq ne gt ge lt le and or not datetime guid', ''],
};

/** The dotted paths in some items, three levels deep. */
export function pathsIn(items: readonly Item[]): string[] {
  const paths = new Set<string>();
  const visit = (item: Item, prefix: string, depth: number) => {
    for (const [name, value] of Object.entries(item)) {
      if (paths.size === PATHS_MAX) return;
      paths.add(prefix + name);
      if (depth < 3 && isItem(value)) visit(value, `${prefix}${name}.`, depth + 1);
    }
  };
  for (const item of items) visit(item, '', 1);
  return [...paths];
}

/** `before` is the text up to the word that the user is typing. */
export function completionsOf(language: Language, paths: readonly string[], before: string): Completion[] {
  const fields = (labels: readonly string[]) =>
    labels.map((label) => ({ label, type: 'property', boost: 1 }));
  const words = (text: string, type: string) => (text.match(/\S+/g) ?? []).map((label) => ({ label, type }));
  const [keywords, functions] = WORDS[language];
  const isQuoted = /['"]$/.test(before);
  const own = [...words(keywords, 'keyword'), ...words(functions, 'function')];
  if (language === 'gremlin') return isQuoted ? fields(paths) : own;
  const quoted = (names: readonly string[], quote: (name: string) => Partial<Completion>) =>
    fields(names).map((field) =>
      IDENTIFIER.test(field.label) ? field : { ...field, ...quote(field.label) },
    );
  const inQuotes = (name: string) => ({ text: JSON.stringify(name) });
  if (language === 'mongo' || language === 'command')
    return [...(isQuoted ? fields(paths) : quoted(paths, inQuotes)), ...own];
  if (isQuoted && !before.endsWith('["')) return [];
  if (language !== 'sql') return [...fields(paths), ...own];
  // The first name of `c.address.` or `c["ship-to"].` is the alias.
  const steps = /[\p{L}\d_]+((?:\.[\p{L}\d_]+|\["[^"]*"\])*)(?:\.|\[")$/u.exec(before)?.[1];
  if (steps === undefined) return own;
  const parent = `${steps.replace(/\["([^"]*)"\]/g, '.$1')}.`.slice(1);
  const children = paths.filter((path) => path.startsWith(parent)).map((path) => path.slice(parent.length));
  const names = children.filter((name) => !name.includes('.'));
  return isQuoted
    ? fields(names)
    : quoted(names, (name) => ({ text: `[${JSON.stringify(name)}]`, replaces: 1 }));
}
