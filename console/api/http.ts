/** Requests to the management listener. Paths are relative, so the console also works below a prefix. */
import { type Route, route, Store } from '../ui/state.ts';
import { parseJson } from './json.ts';

export class ApiError extends Error {
  status = 0;
  /** The offset of the mistake in a query's text. */
  position: number | undefined;
  /** The server refused a read-only statement because it would write. */
  writes = false;
}

export interface Reply<T> {
  readonly body: T;
  /** The body as the server spelled it. */
  readonly text: string;
  readonly headers: Headers;
}

/** The key that the user signed in with, in memory only. `isFurther`: it is a key of a further account. */
export const signIn = new Store<{ key?: string; isFurther?: boolean }>({});

const THROTTLED_ATTEMPTS_MAX = 30;
let clockOffsetMs = 0;

/** Signatures carry the server's time, since the browser's clock may be wrong. */
export function serverDate(): string {
  return new Date(Date.now() + clockOffsetMs).toUTCString();
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Waits out throttling. @throws ApiError for every other error status. */
export async function send<T>(
  method: string,
  path: string,
  body?: unknown,
  extraHeaders: Record<string, string> = {},
): Promise<Reply<T>> {
  const headers = new Headers({ 'content-type': 'application/json', ...extraHeaders });
  // Keeps the server from opening the browser's password dialog over the sign-in form.
  headers.set('x-requested-with', 'console');
  if (signIn.value.key && !headers.has('authorization'))
    headers.set('authorization', `Bearer ${signIn.value.key}`);
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(path, {
      method,
      headers,
      body: body instanceof Blob ? body : JSON.stringify(body),
      cache: 'no-store',
    }).catch(() => {
      throw new ApiError('The server does not answer.');
    });
    clockOffsetMs = Date.parse(response.headers.get('date') ?? serverDate()) - Date.now();
    const text = await response.text();
    if (response.ok) return { body: parseJson(text || 'null'), text, headers: response.headers };
    if (response.status !== 429 || attempt === THROTTLED_ATTEMPTS_MAX)
      throw Object.assign(new ApiError(), { status: response.status }, unwrap(text || response.statusText));
    await sleep(Number(response.headers.get('x-ms-retry-after-ms') ?? 1000));
  }
}

/** The APIs wrap their messages in up to two layers of JSON. */
function unwrap(text: string, position?: number, writes = false): Partial<ApiError> {
  const message = text.replace(/^Message: /, '').replace(/\r\nActivityId: .*$/s, '');
  try {
    const body = JSON.parse(message);
    const inner = body.error ?? body.errors?.[0] ?? body;
    return unwrap(
      inner.Errors?.[0] ?? inner.message,
      inner.location?.start ?? inner.position,
      inner.writes === true,
    );
  } catch {
    return { message, position, writes };
  }
}

export function hasStatus(error: unknown, status: number): boolean {
  return error instanceof ApiError && error.status === status;
}

/** A rejection handler that turns one status into null. */
export function tolerate(status: number): (error: unknown) => null {
  return (error) => {
    if (hasStatus(error, status)) return null;
    throw error;
  };
}

/** While the sign-in form is open: the function that closes it. */
export const signInForm = new Store<((isSignedIn: boolean) => void) | undefined>(undefined);
let asking: Promise<boolean> | undefined;
/** Where the user has last cancelled the form. The polls of that page must not open it again. */
let declinedAt: Route | undefined;

/** Opens the sign-in form above the page. False if the user cancels it. */
export function askForSignIn(): Promise<boolean> {
  asking ??= new Promise((resolve) =>
    signInForm.set((isSignedIn) => {
      asking = undefined;
      declinedAt = isSignedIn ? undefined : route.value;
      signInForm.set(undefined);
      resolve(isSignedIn);
    }),
  );
  return asking;
}

/** After a 401, lets the user sign in, and then repeats the call. */
export async function withSignIn<T>(call: () => Promise<T>): Promise<T> {
  const before = signIn.value;
  try {
    return await call();
  } catch (error) {
    if (!hasStatus(error, 401) || declinedAt === route.value) throw error;
    if (signIn.value === before && !(await askForSignIn())) throw error;
    return call();
  }
}

/** Calls the management API. */
export async function manage<T>(method: string, path: string, body?: unknown): Promise<T> {
  return (await withSignIn(() => send<T>(method, path, body))).body;
}

/** Where the server's own routes begin, and those of its default account. */
export const serverRoot = () => location.pathname.replace(/(\/subscriptions\/.*|\/[^/]*)$/, '');
