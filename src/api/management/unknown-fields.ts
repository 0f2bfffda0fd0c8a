import { isJsonObject, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';

/**
 * Refuses a field that is not `known`. `subject` is the route or object that has the fields.
 * @throws DatabaseError `BadRequest`
 */
export function checkFields(body: Json | undefined, subject: string, known: readonly string[]): void {
  const unknown = Object.keys(isJsonObject(body) ? body : {}).filter((name) => !known.includes(name));
  if (unknown.length === 0) return;
  const names = unknown.map((name) => JSON.stringify(name)).join(', ');
  throw new DatabaseError('BadRequest', `${subject} has no field ${names}.`);
}
