/** What an expression, a filter or a stage may depend on besides its documents. Literals count too. */
import { isDoc, type MaybeValue } from '../bson/index.ts';

function mentions(spec: MaybeValue, isWanted: (text: string) => boolean): boolean {
  if (typeof spec === 'string') return isWanted(spec);
  if (Array.isArray(spec)) return spec.some((element) => mentions(element, isWanted));
  return isDoc(spec) && [...spec].some(([name, field]) => isWanted(name) || mentions(field, isWanted));
}

/** Whether two runs on the same input may differ. */
export const isRandom = (spec: MaybeValue): boolean =>
  mentions(spec, (text) => text === '$rand' || text === '$sample' || text === '$sampleRate');

export const callsScript = (spec: MaybeValue): boolean => mentions(spec, (text) => text === '$function');

/** Whether it may read one of the variables. Every field path reads `CURRENT`. */
export const readsVariable = (spec: MaybeValue, names: readonly string[]): boolean =>
  names.includes('CURRENT') ||
  mentions(spec, (text) => text.startsWith('$$') && names.includes(text.slice(2).split('.', 1)[0] as string));
