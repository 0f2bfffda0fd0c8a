import { digestSteps, isJsonObject, type Steps } from '../../base/index.ts';
import { parseRid } from '../../resource/index.ts';
import { isPrimitive, type Value } from '../../scan/index.ts';
import { jsonSteps } from '../eval/long-values.ts';
import { type FunctionFamily, lengthOf, pure, stepwise } from './built-in-function.ts';

function documentId(item: Value): Value {
  if (!isJsonObject(item) || typeof item._rid !== 'string') return undefined;
  const rid = parseRid(item._rid);
  return rid?.kind === 'document' ? rid.number : undefined;
}

/**
 * The service's hash function is not published. Callers can rely only on equal values having equal hashes.
 */
function* hash(value: Value): Steps<Value> {
  if (value === undefined || !isPrimitive(value)) return undefined;
  return (yield* digestSteps(yield* jsonSteps(value))).digest().readUInt32BE();
}

export const ITEM_FUNCTIONS: FunctionFamily = {
  title: 'Items',
  functions: [
    pure('DOCUMENTID(item)', 'the number that an item has within its physical partition', documentId),
    stepwise(
      'HASH(value)',
      'a number that equal values share, from 0 to 4,294,967,295; not of arrays and objects',
      { effort: lengthOf, steps: hash },
    ),
  ],
};
