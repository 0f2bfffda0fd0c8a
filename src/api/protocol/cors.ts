import type { HttpHandler, HttpRequest, HttpResponse } from '../../runtime/index.ts';

const PREFLIGHT_CACHE_SECONDS = 600;

const headerOf = ({ headers }: HttpRequest, name: string) => headers[name]?.toString();

/** Lets web pages of the listed origins be clients; `*` lists all. Only preflights go without a signature. */
export function withCors(handler: HttpHandler, origins: readonly string[]): HttpHandler {
  if (origins.length === 0) return handler;
  const allowed = new Set(origins.map((origin) => origin.toLowerCase().replace(/\/$/, '')));
  return (request) => {
    const origin = headerOf(request, 'origin');
    if (origin === undefined || !(allowed.has('*') || allowed.has(origin.toLowerCase())))
      return handler(request);
    const response = request.method === 'OPTIONS' ? preflight(request) : handler(request);
    return response instanceof Promise
      ? response.then((later) => share(later, origin))
      : share(response, origin);
  };
}

function preflight(request: HttpRequest): HttpResponse {
  const headers = {
    'access-control-allow-methods': 'GET, HEAD, POST, PUT, PATCH, DELETE, MERGE',
    'access-control-allow-headers': headerOf(request, 'access-control-request-headers') ?? 'authorization',
    'access-control-max-age': String(PREFLIGHT_CACHE_SECONDS),
  };
  return { status: 200, headers: Object.entries(headers).flat(), body: undefined };
}

/** Clients read session tokens, continuations and charges from headers, so all of them are exposed. */
function share(response: HttpResponse, origin: string): HttpResponse {
  const added = {
    'access-control-allow-origin': origin,
    'access-control-expose-headers': response.headers.filter((_, place) => place % 2 === 0).join(', '),
    vary: 'Origin',
  };
  return { ...response, headers: [...response.headers, ...Object.entries(added).flat()] };
}
