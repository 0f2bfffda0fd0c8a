/** What all scalar functions, casts and operators have in common. */
import type { Json } from '../../../base/index.ts';
import { CqlError, refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { type CqlType, typeName } from '../types/cql-type.ts';

export interface Overload {
  readonly parameters: readonly CqlType[];
  readonly returns: CqlType;
  /** Whether `apply` is called with null arguments. Otherwise a null argument gives null. */
  readonly takesNull?: boolean;
  apply(values: readonly Json[], request: Request): Json;
}

/** The overloads of a function, given the type of its first argument where that is known. */
export type Builtin = (first: CqlType | undefined) => readonly Overload[];

const RESULT_LENGTH_MAX = 64 << 20;

/** Refuses a result that is too long. Nested calls could double a text at each level. */
export function checkedLength(result: Json): Json {
  if (typeof result === 'string' && result.length > RESULT_LENGTH_MAX)
    refuse('The result of a function is limited to 64 MiB');
  return result;
}

export function unary(parameter: CqlType, returns: CqlType, apply: (value: Json) => Json): Overload {
  return { parameters: [parameter], returns, apply: ([value = null]) => apply(value) };
}

/** Turns the overload's refusals into the protocol's function failure. `what` begins the message. */
export function withFunctionFailure(name: string, what: string, overload: Overload): Overload {
  return {
    ...overload,
    apply(values, request) {
      try {
        return overload.apply(values, request);
      } catch (error) {
        if (!(error instanceof CqlError)) throw error;
        const call = { name, types: overload.parameters.map(typeName) };
        throw new CqlError('functionFailure', `${what} failed: ${error.message}`, { call });
      }
    },
  };
}
