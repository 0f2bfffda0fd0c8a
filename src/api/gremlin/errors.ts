import { DatabaseError } from '../../errors/index.ts';
import { type Ending, isOwnLimit } from '../../monitor/index.ts';

/**
 * For each kind of error: TinkerPop's status, `x-ms-status-code`, Azure's exception type and message prefix.
 */
export const ERROR_KINDS = {
  malformed: [498, 1004, 'GraphMalformedException', 'Gremlin Malformed Request: '],
  syntax: [597, 1004, 'GraphSyntaxException', 'Gremlin query syntax error: '],
  compile: [597, 1004, 'GraphCompileException', 'Gremlin Query Compilation Error: '],
  runtime: [597, 1000, 'GraphRuntimeException', 'Gremlin Query Execution Error: '],
  failStep: [595, 1000, 'GraphRuntimeException', 'fail() step triggered: '],
  memory: [597, 1003, 'GraphRuntimeException', 'Query exceeded memory limit: '],
  timeout: [598, 1009, 'GraphTimeoutException', 'A timeout occurred: '],
  unauthorized: [401, 401, 'UnauthorizedException', 'Unauthorized: '],
} as const;

/** A refused request. `position` is an offset into the script. */
export class GremlinError extends Error {
  override readonly name = 'GremlinError';
  readonly kind: keyof typeof ERROR_KINDS;
  readonly position: number | undefined;

  constructor(kind: keyof typeof ERROR_KINDS, message: string, position?: number) {
    super(ERROR_KINDS[kind][3] + message.slice(0, 1_000));
    this.kind = kind;
    this.position = position;
  }
}

export function fail(kind: GremlinError['kind'], message: string, position?: number): never {
  throw new GremlinError(kind, message, position);
}

/** The `x-ms-status-code` of any error. */
export function statusOfError(error: unknown): number {
  if (error instanceof GremlinError) return ERROR_KINDS[error.kind][1];
  return error instanceof DatabaseError ? error.kind.status : 500;
}

/** How the counter of requests knows an error. */
export function endingOf(error: unknown): Ending {
  if (error instanceof GremlinError) return { status: error.kind === 'timeout' ? 408 : 400 };
  return { status: statusOfError(error), isOwnLimit: isOwnLimit(error) };
}
