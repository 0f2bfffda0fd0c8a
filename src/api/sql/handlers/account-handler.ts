import { accountDocument } from '../../../account/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Exchange } from '../http/exchange.ts';
import { hostOf } from '../http/request-headers.ts';
import { commonHeaders, METADATA_CHARGE } from '../http/response.ts';

/** `GET /`: the account document, from which clients choose their endpoints. */
export function readAccount(exchange: Exchange): HttpResponse {
  const { request, service } = exchange;
  const endpoints = service.endpoints({ secure: request.secure, host: hostOf(request) });
  const headers = commonHeaders(exchange, METADATA_CHARGE.read);
  headers.push('x-ms-max-media-storage-usage-mb', '10240', 'x-ms-media-storage-usage-mb', '0');
  return { status: 200, headers, body: JSON.stringify(accountDocument(service.engine.account, endpoints)) };
}
