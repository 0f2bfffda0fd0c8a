import type { HttpListenOptions } from '../runtime/index.ts';

/** The management listener passes this route on below `/sql/REGION`. */
const STATEMENTS = /^((\/subscriptions\/[^?]+\/management)?\/sql\/[^/?]+)?\/_statements\/(?!indexes)\w+$/;

export const BODY_LIMITS: Pick<HttpListenOptions, 'bodyBytesMax' | 'largeBodyBytesMax'> = {
  // An item of 2 MiB in a batch, with room for the rest of the request.
  bodyBytesMax: 4 << 20,
  // The compressed JSON of a row of 16 MiB. A client that has not signed in can reserve no more.
  largeBodyBytesMax: ({ target, headers }) =>
    headers['content-encoding'] === 'gzip' && STATEMENTS.test(target) ? 32 << 20 : undefined,
};
