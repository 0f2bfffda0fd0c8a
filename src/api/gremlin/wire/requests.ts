/** Decodes and runs one request, for a client of this region or of another. */
import { assert } from '../../../base/index.ts';
import type { Served } from '../../../engine/index.ts';
import type { Ending } from '../../../monitor/index.ts';
import type { Connection } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { endingOf, fail } from '../errors.ts';
import { Traversal } from '../language/syntax.ts';
import { ValueMap } from '../language/values.ts';
import type { Execution, Grant, Query } from '../traversal/execution.ts';
import { decodeBinary, decodeBinaryHead } from './binary-reader.ts';
import { encodeBinary } from './binary-writer.ts';
import { type Format, plain, Request } from './format.ts';
import { decodeGraphson, decodeGraphsonHead } from './graphson-reader.ts';
import { encodeGraphson } from './graphson-writer.ts';
import { hasJavaClasses } from './java-classes.ts';
import { Reply } from './reply.ts';

/**
 * Like Gremlin Server, a session answers a binary message with a binary one, because some Java serializers
 * read nothing else. The exception is `application/json`, which web pages send: they get text.
 */
function graphson(version: 1 | 2 | 3, framing: 'text' | 'binary'): Format {
  return {
    decodeHead: decodeGraphsonHead,
    decode: decodeGraphson,
    *encode(response) {
      const text = yield* encodeGraphson(response, version);
      return framing === 'text' ? text : Buffer.from(text);
    },
  };
}

export const TEXT_FORMAT = graphson(2, 'text');
const SERVICE_FORMAT = graphson(2, 'binary');
const JAVA_FORMAT = graphson(1, 'binary');
export const GRAPHSON_3_FORMAT = graphson(3, 'binary');
export const BINARY_FORMAT: Format = {
  decodeHead: decodeBinaryHead,
  decode: decodeBinary,
  encode: encodeBinary,
};
const FORMATS = new Map<string, Format>([
  ['application/json', TEXT_FORMAT],
  ['application/vnd.gremlin-v1.0+json', SERVICE_FORMAT],
  ['application/vnd.gremlin-v2.0+json', SERVICE_FORMAT],
  ['application/vnd.gremlin-v3.0+json', GRAPHSON_3_FORMAT],
  ['application/vnd.gremlin-v3.0+json;types=false', SERVICE_FORMAT],
  ['application/vnd.graphbinary-v1.0', BINARY_FORMAT],
]);

function formatOf(mimeType: string, body: Buffer): Format | undefined {
  const format = FORMATS.get(mimeType) ?? FORMATS.get(mimeType.split(';')[0] ?? '');
  return format === SERVICE_FORMAT && hasJavaClasses(body) ? JAVA_FORMAT : format;
}

/** A WebSocket message. */
export interface Message {
  readonly data: Buffer;
  readonly isText: boolean;
}

export function unwrap({ data, isText }: Message): {
  mimeType: string;
  body: Buffer;
  format: Format | undefined;
} {
  const start = isText ? 0 : 1 + (data[0] ?? 0);
  const mimeType = data.toString('latin1', 1, start);
  const body = data.subarray(start);
  return { mimeType, body, format: isText ? TEXT_FORMAT : formatOf(mimeType, body) };
}

function queryOf({ op, args, references }: Request, context: ApiContext): Query {
  const gremlin = args.get('gremlin');
  if (
    op !== 'eval' &&
    (op !== 'bytecode' || refusesStrictly(context, 'gremlin', 'Bytecode in place of a script'))
  )
    fail('malformed', `Unsupported request operation: '${op}'.`);
  if (op === 'bytecode' && gremlin instanceof Traversal) return { gremlin, references };
  if (typeof gremlin !== 'string')
    fail('malformed', "The argument 'gremlin' is missing or has the wrong type.");
  const bindings = args.get('bindings') ?? new ValueMap();
  if (!(bindings instanceof ValueMap)) fail('malformed', 'The bindings must be a map.');
  for (const [, value] of bindings.entries()) plain(value);
  return { gremlin, bindings, references };
}

/** Gives the execution the limits of a decoded request, and returns what it is to run. */
export function prepare(context: ApiContext, { budget }: Execution, request: Request): Query {
  budget.reserveUntilClosed(request.decodedBytes);
  budget.requestTimeout(request.args.get('evaluationTimeout') ?? request.args.get('scriptEvaluationTimeout'));
  return queryOf(request, context);
}

export interface ForwardedTraversal extends Message, Pick<Connection, 'userAgent'> {
  readonly grant: Grant;
  /** Absent from a region of cluster version 3, which takes the bare responses. */
  readonly wantsOutcome?: true;
}

/** The encoded responses to one request. */
export type Responses = (Uint8Array | string)[];

export interface Outcome extends Ending {
  readonly charge: number;
}

/** A home of cluster version 3 sends the bare responses. */
export type Answer = Responses | { readonly responses: Responses; readonly outcome: Outcome };

/** The home's side. The responses travel together, so they count as memory of the traversal. */
export async function serveForwarded(
  context: ApiContext,
  execution: Execution,
  message: ForwardedTraversal,
): Promise<Served> {
  const { grant, userAgent } = message;
  const { body, format = TEXT_FORMAT } = unwrap(message);
  const responses: Responses = [];
  let failure: Ending | undefined;
  const write = (response: Responses[number]): boolean => {
    if (failure === undefined) execution.budget.reserveUntilClosed(response.length);
    responses.push(response);
    return true;
  };
  const reply = new Reply(
    context,
    { write, drained: async () => undefined, userAgent },
    new Request(),
    format,
  );
  reply.execution = execution;
  try {
    format.decode(body, reply.request);
    const results = await execution.start(prepare(context, execution, reply.request), grant);
    assert(results !== undefined, 'a request is forwarded only once');
    await reply.stream(results, execution);
    execution.finish(false);
  } catch (error) {
    failure = endingOf(error);
    reply.fail(error);
    execution.finish(true, error);
  } finally {
    execution.budget.close();
  }
  const outcome = { status: 200, ...failure, charge: execution.charge };
  const answer: Answer = message.wantsOutcome ? { responses, outcome } : responses;
  return { answer, places: [{ path: grant.path }] };
}
