/** The body of `POST /faults` with the kind `request`. */
import { spellingAmong } from '../../account/index.ts';
import { isJsonObject, isNested, type Json, type JsonObject } from '../../base/index.ts';
import {
  FAULT_APIS,
  FAULT_EFFECTS,
  FAULT_OPERATIONS,
  type RequestFault,
  type RequestMatch,
} from '../protocol/index.ts';

const RULE_FIELDS = ['kind', 'match', 'effect', 'ms', 'count', 'probability'];
const MATCH_FIELDS = ['api', 'region', 'container', 'operation', 'partitionKey'];
const MS_MAX = 600_000;
const COUNT_MAX = 1_000_000_000;

/** Adds a sentence to `problems` for each field that is wrong. The result is valid only if it adds none. */
export function readRequestRule(
  body: JsonObject,
  regions: readonly string[],
  problems: string[],
): RequestFault {
  const { match: given = {}, effect, ms, count, probability } = body;
  const match =
    isJsonObject(given) && typeof given.region === 'string'
      ? { ...given, region: spellingAmong(regions, given.region) }
      : given;
  problems.push(...unknownFields(body, RULE_FIELDS, 'a request fault'));
  problems.push(...(isJsonObject(match) ? problemsOfMatch(match, regions) : ['match must be an object']));
  problems.push(...notAmong('effect', effect ?? null, FAULT_EFFECTS));
  if (effect === 'delay' || (effect === 'throttle' && ms !== undefined)) {
    if (!isWithin(ms, 0, MS_MAX)) problems.push(`ms must be a number from 0 to ${MS_MAX}`);
  } else if (ms !== undefined) problems.push('only the effects delay and throttle take ms');
  if ((count === undefined) === (probability === undefined))
    problems.push('a request fault needs either count or probability');
  if (count !== undefined && !(Number.isInteger(count) && isWithin(count, 1, COUNT_MAX)))
    problems.push(`count must be a whole number from 1 to ${COUNT_MAX}`);
  if (probability !== undefined && !isWithin(probability, 0, 1))
    problems.push('probability must be a number from 0 to 1');
  return { ...(body as unknown as RequestFault), match: match as RequestMatch, hits: 0 };
}

function problemsOfMatch(match: JsonObject, regions: readonly string[]): string[] {
  const { api, region, container, operation, partitionKey } = match;
  const problems = [
    ...unknownFields(match, MATCH_FIELDS, 'match'),
    ...notAmong('match.api', api, FAULT_APIS),
    ...notAmong('match.region', region, regions),
    ...notAmong('match.operation', operation, FAULT_OPERATIONS),
  ];
  if (container !== undefined && (typeof container !== 'string' || container === ''))
    problems.push('match.container must be DATABASE/CONTAINER, or the name of a container');
  const components = Array.isArray(partitionKey) ? partitionKey : [partitionKey ?? null];
  if (components.length === 0 || components.some((one) => isNested(one)))
    problems.push('match.partitionKey must be a string, a number, a boolean, null, or an array of those');
  return problems;
}

function unknownFields(object: JsonObject, known: readonly string[], subject: string): string[] {
  const unknown = Object.keys(object).filter((name) => !known.includes(name));
  return unknown.map((name) => `${subject} has no field '${name}'; its fields are ${known.join(', ')}`);
}

function notAmong(name: string, value: Json | undefined, choices: readonly string[]): string[] {
  const isValid = value === undefined || choices.some((choice) => choice === value);
  return isValid ? [] : [`${name} must be one of ${choices.join(', ')}`];
}

function isWithin(value: Json | undefined, min: number, max: number): boolean {
  return typeof value === 'number' && value >= min && value <= max;
}
