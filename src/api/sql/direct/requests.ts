/** Translates the head of a request frame into the HTTP request that a client in gateway mode would send. */
import { REPLICA_HEADER, replicaOf } from '../http/replica-path.ts';
import { ACTIVITY_ID_AT, FrameError, PREFIX_BYTES, TokenReader, TYPE } from './frames.ts';
import { REFUSED_TOKENS } from './unused-tokens.ts';

export interface DirectRequest {
  /** The number by which the client matches the response. */
  readonly requestId: number;
  readonly hasBody: boolean;
  readonly method: string;
  readonly target: string;
  readonly headers: Record<string, string>;
  /** Why the frame, though well-formed, cannot be served. */
  readonly refusal: string | undefined;
}

/** The values that the greeting frame and the socket supply for every request on a connection. */
export interface ClientFacts {
  readonly host: string;
  readonly userAgent: string;
}

type Rule =
  | { readonly kind: 'text' | 'flag' | 'number'; readonly header: string }
  | { readonly kind: 'choice'; readonly header: string; readonly values: readonly string[] }
  /** A part of the path; `depth` counts the resources above it. */
  | { readonly kind: 'name'; readonly segment: string; readonly depth: number }
  | { readonly kind: 'rid' | 'payload' | 'request-id' | 'match' | 'key' | 'key-type' | 'start' | 'end' };

const text = (header: string): Rule => ({ kind: 'text', header });
const flag = (header: string): Rule => ({ kind: 'flag', header });
const choice = (header: string, ...values: string[]): Rule => ({ kind: 'choice', header, values });
const name = (segment: string, depth: number): Rule => ({ kind: 'name', segment, depth });

const RANGE_HEADER = 'x-ms-documentdb-partitionkeyrangeid';
const KEY_HEADER = 'x-ms-documentdb-partitionkey';

/** By token id. */
export const HONOURED_TOKENS: Readonly<Record<number, Rule>> = {
  0: { kind: 'rid' },
  1: text('authorization'),
  2: { kind: 'payload' },
  3: text('x-ms-date'),
  4: { kind: 'number', header: 'x-ms-max-item-count' },
  5: text('x-ms-session-token'),
  6: text('x-ms-continuation'),
  7: choice('x-ms-indexing-directive', 'Default', 'Include', 'Exclude'),
  8: { kind: 'match' },
  9: text('x-ms-documentdb-pre-trigger-include'),
  10: text('x-ms-documentdb-post-trigger-include'),
  16: choice(
    'x-ms-consistency-level',
    'Strong',
    'BoundedStaleness',
    'Session',
    'Eventual',
    'ConsistentPrefix',
  ),
  19: text(REPLICA_HEADER),
  20: { kind: 'number', header: 'x-ms-documentdb-expiry-seconds' },
  21: name('dbs', 0),
  22: name('colls', 1),
  23: name('docs', 2),
  25: name('users', 1),
  26: name('permissions', 2),
  27: name('sprocs', 2),
  28: name('udfs', 2),
  29: name('triggers', 2),
  32: name('conflicts', 2),
  40: text('x-ms-version'),
  43: { kind: 'key' },
  44: text(RANGE_HEADER),
  62: flag('x-ms-documentdb-script-enable-logging'),
  63: text('a-im'),
  64: flag('x-ms-documentdb-populatequotainfo'),
  66: flag('x-ms-documentdb-populatequerymetrics'),
  68: flag('x-ms-documentdb-populatepartitionstatistics'),
  71: text('if-modified-since'),
  77: { kind: 'request-id' },
  94: choice('x-ms-enumeration-direction', '', 'Forward', 'Reverse'),
  98: { kind: 'start' },
  99: { kind: 'end' },
  100: { kind: 'key-type' },
  115: flag('x-ms-cosmos-batch-atomic'),
  116: flag('x-ms-cosmos-batch-continue-on-error'),
  128: name('clientencryptionkeys', 1),
  130: choice('prefer', 'return=representation', 'return=minimal'),
  157: text('x-ms-cosmos-intended-collection-rid'),
  169: flag('x-ms-cosmos-populateindexmetrics'),
  178: text('x-ms-cosmos-changefeed-wire-format-version'),
  191: choice('x-ms-cosmos-priority-level', '', 'High', 'Low'),
  194: flag('x-ms-cosmos-populateindexmetrics-v2'),
  200: flag('x-ms-cosmos-query-optimisticdirectexecute'),
  204: text('traceparent'),
  205: text('tracestate'),
  218: flag('x-ms-cosmos-populatequeryadvice'),
  219: { kind: 'number', header: 'x-ms-cosmos-throughput-bucket' },
  239: flag('x-ms-cosmos-hub-region-processing-only'),
  254: choice(
    'x-ms-cosmos-read-consistency-strategy',
    'Default',
    'Eventual',
    'Session',
    'LatestCommitted',
    'GlobalStrong',
    'LastCommittedSingleWriteRegion',
  ),
  255: text('x-ms-cosmos-supported-query-features'),
};

/** The path segment for each resource type. */
const SEGMENTS: Readonly<Record<number, string>> = {
  1: 'dbs',
  2: 'colls',
  3: 'docs',
  5: 'users',
  6: 'permissions',
  7: 'sprocs',
  8: 'conflicts',
  9: 'triggers',
  10: 'udfs',
  22: 'pkranges',
  35: 'clientencryptionkeys',
};

interface Operation {
  readonly method: string;
  /** Whether it addresses a feed; the frame then names the feed's owner. */
  readonly isOnFeed: boolean;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The client has chosen the range, so no query needs permission to cross partitions. */
const QUERY = { 'x-ms-documentdb-isquery': 'true', 'x-ms-documentdb-query-enablecrosspartition': 'true' };

const OPERATIONS: Readonly<Record<number, Operation>> = {
  1: { method: 'POST', isOnFeed: true },
  2: { method: 'PATCH', isOnFeed: false },
  3: { method: 'GET', isOnFeed: false },
  4: { method: 'GET', isOnFeed: true },
  5: { method: 'DELETE', isOnFeed: false },
  6: { method: 'PUT', isOnFeed: false },
  8: { method: 'POST', isOnFeed: false },
  9: { method: 'POST', isOnFeed: true, headers: { ...QUERY, 'content-type': 'application/sql' } },
  15: { method: 'POST', isOnFeed: true, headers: QUERY },
  17: { method: 'HEAD', isOnFeed: false },
  18: { method: 'HEAD', isOnFeed: true },
  19: { method: 'POST', isOnFeed: true, headers: { 'x-ms-documentdb-is-upsert': 'true' } },
  37: { method: 'POST', isOnFeed: true, headers: { 'x-ms-cosmos-is-batch-request': 'true' } },
  66: { method: 'POST', isOnFeed: true, headers: { 'x-ms-cosmos-is-query-plan-request': 'true' } },
};

/** With this `ReadFeedKeyType` the bounds are the keys' bytes; otherwise they are hexadecimal text. */
const BINARY_KEYS = 2;
const USER_AGENT_TOKEN = 2;

/** The values of the tokens that do not map directly to a header. */
class Fields {
  requestId: number | undefined;
  hasBody = false;
  refusal: string | undefined;
  rid: Buffer | undefined;
  readonly names = ['', '', ''];
  match: string | undefined;
  keyType = 0;
  start: Buffer | undefined;
  end: Buffer | undefined;
}

/** The client's user agent, from the frame that opens a connection. @throws FrameError */
export function readGreeting(head: Buffer): string {
  if (head.readUInt32LE(4) !== 0) throw new FrameError('The first frame must open the connection.');
  let userAgent = '';
  for (const token = new TokenReader(head); token.next();)
    if (token.id === USER_AGENT_TOKEN) userAgent = token.text().replace(/[^ -~]/g, '?');
  return userAgent;
}

/** @throws FrameError */
export function readRequest(head: Buffer, client: ClientFacts): DirectRequest {
  const headers: Record<string, string> = { host: client.host, 'user-agent': client.userAgent };
  const fields = new Fields();
  for (const token = new TokenReader(head); token.next();) readToken(token, fields, headers);
  const { requestId, hasBody, match, start, end } = fields;
  if (requestId === undefined) throw new FrameError('A request must have a TransportRequestID.');
  const resourceType = head.readUInt16LE(4);
  const operationType = head.readUInt16LE(6);
  const segment = SEGMENTS[resourceType];
  const operation = OPERATIONS[operationType];
  if (segment === undefined || operation === undefined) {
    const refusal = `The operation ${operationType} on the resource type ${resourceType} is not supported.`;
    return { requestId, hasBody, method: '', target: '', headers, refusal };
  }
  const { method, isOnFeed } = operation;
  if (operation.headers !== undefined) Object.assign(headers, operation.headers);
  if (method !== 'GET') headers['x-ms-activity-id'] = head.toString('hex', ACTIVITY_ID_AT, PREFIX_BYTES);
  if (match !== undefined) headers[method === 'GET' ? 'if-none-match' : 'if-match'] = match;
  const encoding = fields.keyType === BINARY_KEYS ? 'hex' : 'latin1';
  if (start !== undefined) headers['x-ms-start-epk'] = start.toString(encoding);
  if (end !== undefined) headers['x-ms-end-epk'] = end.toString(encoding);
  const [database = '', child, grandchild] = fields.names;
  const path = database === '' ? ridPath(fields.rid, segment) : database + child + grandchild;
  const target = isOnFeed ? `${path}/${segment}` : path;
  const refusal = fields.refusal ?? (target === '' ? 'The request names no resource.' : undefined);
  if (isOnFeed && headers[KEY_HEADER] === undefined) confineToReplica(headers);
  return { requestId, hasBody, method, target, headers, refusal };
}

function readToken(token: TokenReader, fields: Fields, headers: Record<string, string>): void {
  const rule = HONOURED_TOKENS[token.id];
  switch (rule?.kind) {
    case 'text':
      headers[rule.header] = token.text();
      break;
    case 'flag':
      if (token.number() !== 0) headers[rule.header] = 'true';
      break;
    case 'number':
      // All bits set stand for -1.
      headers[rule.header] = String(token.number() | 0);
      break;
    case 'choice':
      // An unknown value is passed on as its number, which the handler then rejects.
      headers[rule.header] = rule.values[token.number()] || String(token.number());
      break;
    case 'name':
      fields.names[rule.depth] = `/${rule.segment}/${pathSegment(token.text())}`;
      break;
    case 'key':
      headers[KEY_HEADER] = asciiJson(token.text());
      break;
    case 'payload':
      fields.hasBody = token.number() !== 0;
      break;
    case 'request-id':
      fields.requestId = token.number();
      break;
    case 'match':
      fields.match = token.text();
      break;
    case 'key-type':
      fields.keyType = token.number();
      break;
    case 'rid':
    case 'start':
    case 'end':
      fields[rule.kind] = token.bytes();
      break;
    case undefined:
      fields.refusal ??= refusalOf(token);
  }
}

/**
 * The error for an unsupported token. An unknown token is skipped, as the protocol intends, and so is an
 * unsupported flag that is off.
 */
function refusalOf(token: TokenReader): string | undefined {
  const refused = REFUSED_TOKENS.get(token.id);
  if (refused === undefined || (token.type === TYPE.byte && token.number() === 0)) return undefined;
  return `The request token '${refused}' is not supported.`;
}

function pathSegment(id: string): string {
  return /^[\w.-]*$/.test(id) ? id : encodeURIComponent(id);
}

/** Escapes non-ASCII characters, since the header may pass through an HTTP proxy. */
function asciiJson(json: string): string {
  if (!/[^ -~]/.test(json)) return json;
  return json.replace(/[\x7f-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** A resource's rid begins with those of its owners. */
function ridPath(rid: Buffer | undefined, segment: string): string {
  if (rid === undefined || rid.length === 0) return '';
  const part = (word: string, length: number) =>
    `/${word}/${rid.toString('base64', 0, length).replaceAll('/', '-')}`;
  if (rid.length <= 4) return part('dbs', 4);
  if (segment === 'clientencryptionkeys') return part('dbs', 4) + part(segment, rid.length);
  const owner = part('dbs', 4) + part((rid[4] as number) >= 0x80 ? 'colls' : 'users', 8);
  return rid.length <= 8 ? owner : owner + part(segment, rid.length);
}

/** A feed request that names no key and no range is for the range whose address the client chose. */
function confineToReplica(headers: Record<string, string>): void {
  const replica = replicaOf(headers[REPLICA_HEADER] ?? '');
  if (replica !== undefined) headers[RANGE_HEADER] ??= replica.rangeId;
}
