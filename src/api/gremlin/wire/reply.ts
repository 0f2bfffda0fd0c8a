/** The responses to one request, with the `x-ms-…` status attributes of Azure Cosmos DB. */

import { finish, type Steps, WORK_PER_UNIT } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Connection } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { ERROR_KINDS, GremlinError } from '../errors.ts';
import { plainValue, weigh } from '../language/values.ts';
import { TRAVERSER_BYTES } from '../traversal/budget.ts';
import type { Execution, Results } from '../traversal/execution.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { driverOf } from './driver.ts';
import type { Format, Page, Request, Response } from './format.ts';

const DEFAULT_BATCH_SIZE = 64;
const INTEROP_CODES: Partial<Record<GremlinError['kind'], string>> = {
  malformed: 'MalformedRequest',
  syntax: 'QuerySyntaxError',
  compile: 'QuerySyntaxError',
};
const EXCEPTION_TYPES: Record<number, string> = {
  404: 'NotFoundException',
  409: 'ConflictException',
  412: 'PreconditionFailedException',
  429: 'RequestRateTooLargeException',
};

const rounded = (number: number): number => Math.round(number * 10_000) / 10_000;

/** A .NET TimeSpan, such as `00:00:03.9500000`. */
function timeSpan(ms: number): string {
  return `${new Date(Math.ceil(ms)).toISOString().slice(11, 23)}0000`;
}

function locate(script: unknown, position: number | undefined): string {
  if (typeof script !== 'string' || position === undefined) return '';
  const lines = script.slice(0, position).split('\n');
  return ` @ line ${lines.length}, column ${(lines.at(-1) ?? '').length + 1}.`;
}

type Output = Pick<Connection, 'write' | 'drained' | 'userAgent'>;

export class Reply {
  readonly request: Request;
  format: Format;
  execution: Execution | undefined;
  readonly #context: ApiContext;
  readonly #connection: Output;
  readonly #activityId: string;
  #reported = { charge: 0, ms: 0 };

  constructor(context: ApiContext, connection: Output, request: Request, format: Format) {
    this.#context = context;
    this.#connection = connection;
    this.#activityId = context.runtime.uuid();
    this.request = request;
    this.format = format;
  }

  /** Sends a response without results. */
  send(code: number, response: Partial<Omit<Response, 'page'>> = {}): void {
    finish(this.#sendSteps(code, response));
  }

  /** Sends one response. Returns false if the connection's buffer is full, and the caller should wait. */
  *#sendSteps(code: number, { page, message = '', attributes }: Partial<Response>): Steps<boolean> {
    if (this.execution?.isReplyLost) return true;
    const before = this.#reported;
    const now = { charge: this.execution?.charge ?? 0, ms: this.execution?.budget.elapsedMs ?? 0 };
    this.#reported = now;
    const all = {
      'x-ms-status-code': code === 407 ? code : 200,
      'x-ms-activity-id': this.#activityId,
      'x-ms-request-charge': rounded(now.charge - before.charge),
      'x-ms-total-request-charge': rounded(now.charge),
      'x-ms-server-time-ms': rounded(now.ms - before.ms),
      'x-ms-total-server-time-ms': rounded(now.ms),
      ...attributes,
    };
    return this.#connection.write(
      yield* this.format.encode({ id: this.request.id, code, message, attributes: all, page }),
    );
  }

  /** Sends full batches as 206, and the last batch as 200. */
  async stream({ flow, layout, omitsProperties }: Results, execution: Execution): Promise<void> {
    const { budget } = execution;
    const asTraversers = this.request.op === 'bytecode';
    const requested = plainValue(this.request.args.get('batchSize'));
    const batchSize = typeof requested === 'number' && requested >= 1 ? requested : DEFAULT_BATCH_SIZE;
    const rows: Traverser[] = [];
    const isBare = omitsProperties || this.request.args.get('materializeProperties') === 'tokens';
    const driver = driverOf(this.#connection.userAgent);
    const takePage = (): Page => ({
      rows: rows.splice(0),
      layout: isBare ? undefined : layout,
      asTraversers,
      driver,
    });
    let bytes = 0;
    for await (const batch of flow) {
      for (const traverser of batch) {
        for (let copies = asTraversers ? 1 : traverser.bulk; copies > 0; copies--) {
          if (rows.length >= batchSize || bytes > WORK_PER_UNIT) {
            if (!(await budget.finish(this.#sendSteps(206, { page: takePage() }))))
              await this.#drained(budget.timeoutMs - budget.elapsedMs);
            await budget.spend(bytes + 5_000);
            bytes = 0;
          }
          rows.push(traverser);
          execution.returned += asTraversers ? traverser.bulk : 1;
          bytes += TRAVERSER_BYTES + weigh(traverser.value);
        }
      }
    }
    const rest = budget.finish(this.#sendSteps(rows.length > 0 ? 200 : 204, { page: takePage() }));
    if (rest instanceof Promise) await rest;
  }

  /**
   * Waits for the client to read, but only until the deadline, so that it cannot hold a traversal's memory.
   */
  #drained(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#context.runtime.after(Math.max(0, timeoutMs) + 1, resolve);
      void this.#connection.drained().then(cancel).then(resolve);
    });
  }

  fail(error: unknown): void {
    if (error instanceof GremlinError) {
      const [code, status, type] = ERROR_KINDS[error.kind];
      const text = error.message + locate(this.request.args.get('gremlin'), error.position);
      const message = code === 401 ? text : this.#describe(type, text, INTEROP_CODES[error.kind]);
      this.send(code, { message, attributes: { 'x-ms-status-code': status } });
    } else if (error instanceof DatabaseError) {
      const { status } = error.kind;
      const attributes = {
        'x-ms-status-code': status,
        'x-ms-substatus-code': error.substatus ?? 0,
        'x-ms-source': 'Microsoft.Azure.Documents.Client',
        ...(status === 429 && { 'x-ms-retry-after-ms': timeSpan(error.retryAfterMs ?? 0) }),
      };
      this.send(500, {
        message: this.#describe(EXCEPTION_TYPES[status] ?? 'DocumentClientException', error.message),
        attributes,
      });
    } else {
      this.#context.onFault(error);
      this.send(500, { message: 'An internal error occurred.', attributes: { 'x-ms-status-code': 500 } });
    }
  }

  #describe(type: string, text: string, interopCode = 'GraphRuntimeError'): string {
    return [
      `\r\n\nActivityId : ${this.#activityId}\nExceptionType : ${type}\nExceptionMessage : \r`,
      text,
      `GremlinRequestId : ${this.request.id}`,
      'Context : graphcompute',
      `GraphInterOpStatusCode : ${interopCode}`,
      'HResult : 0x80131500\r\n',
    ].join('\n\t');
  }
}
