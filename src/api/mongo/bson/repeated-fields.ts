/** A BSON field may repeat an earlier one's name. In a `Doc` and in an item, it has a key of its own. */

/** Surrounds the place of a repeated field, after its name. JSON escapes its first unit. */
const REPEAT_MARK = '\u0001\uffff';

/** The key for a field whose name an earlier field has. `place` tells the repeats apart. */
export function repeatedName(name: string, place: number): string {
  return `${name}${REPEAT_MARK}${place}${REPEAT_MARK}`;
}

/** The name of a field in BSON. */
export function writtenName(key: string): string {
  const isRepeat = key.charCodeAt(key.length - 1) === 0xffff && key.endsWith(REPEAT_MARK);
  return isRepeat ? key.slice(0, key.indexOf(REPEAT_MARK)) : key;
}
