import type { AnonymousConnection } from '../net/anonymous-connections.ts';
import type { HttpHandler, HttpListenOptions, HttpRequest, HttpResponse } from './http.ts';
import { KEEP_ALIVE_MS } from './http-response-writer.ts';

/**
 * Runs a request of a connection that has not signed in. Unless the response proves a sign-in, the connection
 * may then idle as long as any other: pools open connections early, and health checks reuse theirs.
 */
export function handleAnonymous(
  { handler, screen, provesSignIn }: Pick<HttpListenOptions, 'handler' | 'screen' | 'provesSignIn'>,
  connection: AnonymousConnection,
  request: HttpRequest,
  onAnswer = (): void => connection.settle(),
): ReturnType<HttpHandler> {
  const end = (response: HttpResponse): HttpResponse => {
    connection.endRequest();
    if (provesSignIn?.(response) === true) connection.leave();
    else connection.extend(KEEP_ALIVE_MS);
    onAnswer();
    return response;
  };
  connection.beginRequest();
  const answer = screen?.(request) ?? handler(request);
  return answer instanceof Promise ? answer.then(end) : end(answer);
}
