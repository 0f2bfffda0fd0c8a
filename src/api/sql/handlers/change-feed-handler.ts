import type { ChangeRequest, ChangeStart } from '../../../engine/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { isFrom } from '../http/client-kind.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { feedScope, headerOf, invalidHeader } from '../http/request-headers.ts';
import { dataHeaders, feedResponse } from '../http/response.ts';

/** The values of the header `A-IM`, in lower case. */
const MODES: ReadonlyMap<string, ChangeRequest['mode']> = new Map([
  ['incremental feed', 'latest'],
  ['full-fidelity feed', 'all'],
]);

/** These clients keep a reader's position when its container is deleted and created again. */
const CHECKED_CLIENTS = ['javascript', 'python', 'rust'] as const;

/** `GET …/docs` with the header `A-IM`: the change feed. */
export async function handleChangeFeed(exchange: Exchange): Promise<Awaited<Reply>> {
  const { request, route, service } = exchange;
  const kind = headerOf(request, 'a-im') ?? '';
  const mode = MODES.get(kind.toLowerCase());
  if (mode === undefined) throw invalidHeader('a-im', kind);
  const changes: ChangeRequest = {
    ...feedScope(request, route),
    mode,
    start: startOf(request),
    isWrapped: isWrapped(request),
    etagForm: etagFormOf(request),
  };
  const answer = await service.engine.items.changes(changes);
  const etag = ['etag', answer.etag];
  if (answer.isModified) return feedResponse(exchange, answer, etag);
  return {
    status: 304,
    headers: [...dataHeaders(exchange, answer), ...etag, 'x-ms-item-count', '0'],
    body: undefined,
  };
}

function isWrapped(request: HttpRequest): boolean {
  return headerOf(request, 'x-ms-cosmos-changefeed-wire-format-version') === '2021-09-15';
}

function etagFormOf(request: HttpRequest): ChangeRequest['etagForm'] {
  if (isFrom(request, 'java')) return 'number';
  if (isFrom(request, 'go')) return 'bounding';
  return CHECKED_CLIENTS.some((client) => isFrom(request, client)) ? 'checked' : undefined;
}

/** Where the feed starts. An etag takes precedence, since clients keep sending their original start time. */
function startOf(request: HttpRequest): ChangeStart {
  const etag = headerOf(request, 'if-none-match');
  if (etag !== undefined) return etag === '*' ? { kind: 'now' } : { kind: 'etag', etag };
  const since = headerOf(request, 'if-modified-since');
  if (since === undefined) return { kind: 'beginning' };
  const ms = Date.parse(since);
  if (Number.isNaN(ms)) throw invalidHeader('if-modified-since', since);
  return { kind: 'time', ms };
}
