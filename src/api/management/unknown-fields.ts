/** What a management route does with a field that it does not know. */
import { isJsonObject, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';

interface FieldRule {
  /** The route or object that has the fields, for the message. */
  readonly subject: string;
  readonly known: readonly string[];
  readonly isStrict: boolean;
}

/**
 * Released versions ignored unknown fields, so their routes refuse them only under `--strict`, and otherwise
 * return this warning. @throws DatabaseError `BadRequest`
 */
export function checkFields(
  body: Json | undefined,
  { subject, known, isStrict }: FieldRule,
): string | undefined {
  const unknown = Object.keys(isJsonObject(body) ? body : {}).filter((name) => !known.includes(name));
  if (unknown.length === 0) return undefined;
  const problem = `${subject} has no field ${unknown.map((name) => JSON.stringify(name)).join(', ')}`;
  if (isStrict) throw new DatabaseError('BadRequest', `${problem}.`);
  return `${problem}; --strict refuses such a request.`;
}
