import { DatabaseError } from '../../errors/index.ts';

/** The error codes of the native protocol. */
export const ERROR_CODES = {
  server: 0x0000,
  protocol: 0x000a,
  credentials: 0x0100,
  unavailable: 0x1000,
  overloaded: 0x1001,
  writeTimeout: 0x1100,
  readTimeout: 0x1200,
  functionFailure: 0x1400,
  syntax: 0x2000,
  unauthorized: 0x2100,
  invalid: 0x2200,
  configuration: 0x2300,
  alreadyExists: 0x2400,
  unprepared: 0x2500,
} as const;

interface Details {
  /** For a syntax error: its offset in the statement. */
  readonly position?: number;
  /** For `alreadyExists`: the keyspace and table that exist. */
  readonly keyspace?: string;
  readonly table?: string;
  /** The function that failed, and the types of its arguments. */
  readonly call?: { readonly name: string; readonly types: readonly string[] };
  /** How many regions the consistency level requires, and how many are alive or have answered. */
  readonly regions?: { readonly required: number; readonly answered: number };
  /** For `unprepared`: the id of the unknown statement. */
  readonly id?: Buffer;
}

/** An error that the client receives in an ERROR frame. */
export class CqlError extends Error {
  override readonly name = 'CqlError';
  readonly kind: keyof typeof ERROR_CODES;
  readonly details: Details;

  constructor(kind: keyof typeof ERROR_CODES, message: string, details: Details = {}) {
    super(message);
    this.kind = kind;
    this.details = details;
  }
}

/** Refuses a request as invalid. */
export function refuse(message: string): never {
  throw new CqlError('invalid', message);
}

/** The protocol's kind for any error. */
export function errorKindOf(error: unknown, isWrite: boolean): CqlError['kind'] {
  if (error instanceof CqlError) return error.kind;
  if (!(error instanceof DatabaseError)) return 'server';
  const { status } = error.kind;
  if (status === 429) return 'overloaded';
  if (status === 408) return isWrite ? 'writeTimeout' : 'readTimeout';
  if ([410, 449, 503].includes(status) || error.code === 'WriteForbidden' || error.code === 'RegionGone')
    return 'unavailable';
  if (status === 401 || status === 403) return 'unauthorized';
  return status < 500 ? 'invalid' : 'server';
}
