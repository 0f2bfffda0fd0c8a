import type { ChangeRequest, ChangeStart } from '../../../engine/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { feedScope, headerOf, invalidHeader } from '../http/request-headers.ts';
import { dataHeaders, feedResponse } from '../http/response.ts';
import { withRangeReload } from './stale-readers.ts';

/** The values of the header `A-IM`, in lower case. */
const MODES: ReadonlyMap<string, ChangeRequest['mode']> = new Map([
  ['incremental feed', 'latest'],
  ['full-fidelity feed', 'all'],
]);

/** `GET …/docs` with the header `A-IM`: the change feed. */
export async function handleChangeFeed(exchange: Exchange): Promise<Awaited<Reply>> {
  const { request, route, service } = exchange;
  const kind = headerOf(request, 'a-im') ?? '';
  const mode = MODES.get(kind.toLowerCase());
  if (mode === undefined) throw invalidHeader('a-im', kind);
  const { estimatesLag, keepsDeletedFeedRanges, filesTokensBySelf } = clientOf(request);
  const changes: ChangeRequest = {
    ...feedScope(request, route),
    mode,
    start: startOf(request),
    isWrapped: isWrapped(request),
    etagForm: etagFormOf(request),
    lsnOffset: estimatesLag ? 0 : undefined,
  };
  const answer = await service.engine.items.changes(changes).catch((error: unknown) => {
    throw keepsDeletedFeedRanges ? withRangeReload(exchange, error) : error;
  });
  service.noteFeedRead?.(changes.path);
  const etag = ['etag', answer.etag];
  if (answer.isModified) return feedResponse(exchange, answer, etag);
  const headers = [...dataHeaders(exchange, answer), ...etag, 'x-ms-item-count', '0'];
  // A 304 has no `_self`. It shows no item either, so the session does not need its token.
  if (filesTokensBySelf) headers.splice(headers.indexOf('x-ms-session-token'), 2);
  return { status: 304, headers, body: undefined };
}

function isWrapped(request: HttpRequest): boolean {
  return headerOf(request, 'x-ms-cosmos-changefeed-wire-format-version') === '2021-09-15';
}

function etagFormOf(request: HttpRequest): ChangeRequest['etagForm'] {
  const { parsesEtag, omitsFeedBounds, keepsDeletedEtag } = clientOf(request);
  if (parsesEtag) return 'number';
  if (omitsFeedBounds) return 'bounding';
  return keepsDeletedEtag ? 'checked' : undefined;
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
