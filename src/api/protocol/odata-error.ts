import type { HttpResponse } from '../../runtime/index.ts';

/** An error response of the Table API. The server also sends it while that API's code is not loaded. */
export function odataError(status: number, code: string, message: string): HttpResponse {
  return {
    status,
    headers: [
      'content-type',
      'application/json;odata=minimalmetadata;charset=utf-8',
      'x-ms-error-code',
      code,
    ],
    body: JSON.stringify({ 'odata.error': { code, message: { lang: 'en-US', value: message } } }),
  };
}
