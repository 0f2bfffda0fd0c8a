import {
  behindSpace,
  endOfString,
  endOfValue,
  type JsonObject,
  spells,
  valueIn,
} from '../../../base/index.ts';
import { ANNOTATION, type Doc, fromItem, fromItemText, itemPath } from '../bson/index.ts';

const QUOTE = 0x22;
/** Beyond this number of fields, parsing the whole item is faster. */
const FIELDS_MAX = 24;

/** Decodes stored items. Given a few top-level `fields`, it skips the bytes of the others. */
export function rowDecoder(fields: ReadonlySet<string> | undefined): (row: Buffer) => Doc {
  // SQL clients may spell other names with escapes.
  if (
    fields === undefined ||
    fields.size > FIELDS_MAX ||
    [...fields].some((field) => !/^[\w$]+$/.test(field))
  )
    return (row) => fromItemText(row.toString(), fields);
  const names = [...fields]
    .flatMap((field) => itemPath([field]))
    .flatMap((name) => [name, name + ANNOTATION]);
  if (fields.has('_id')) names.push('id');
  const wanted = names.map((name) => ({ name, quoted: Buffer.from(`"${name}"`) }));
  return (row) => {
    const item: JsonObject = {};
    for (let at = behindSpace(row, 1); row[at] === QUOTE; ) {
      const nameEnd = endOfString(row, at);
      const start = behindSpace(row, behindSpace(row, nameEnd) + 1);
      const end = endOfValue(row, start);
      for (const { name, quoted } of wanted)
        if (quoted.length === nameEnd - at && spells(row, at, quoted)) item[name] = valueIn(row, start, end);
      at = behindSpace(row, behindSpace(row, end) + 1);
    }
    return fromItem(item, fields);
  };
}
