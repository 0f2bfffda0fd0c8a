/** Shared values, loading, and the page's address. */
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';

/** A value that several components show. */
export class Store<T> {
  readonly listeners = new Set<() => void>();
  value: T;

  constructor(value: T) {
    this.value = value;
  }

  set(value: T): void {
    this.value = value;
    for (const listener of this.listeners) listener();
  }
}

export function useStore<T>(store: Store<T>): T {
  const [, redraw] = useState({});
  useLayoutEffect(() => {
    const listener = () => redraw({});
    store.listeners.add(listener);
    return () => void store.listeners.delete(listener);
  }, [store]);
  return store.value;
}

/** Wraps an action that several controls start. While it runs, a further start only waits for it. */
export function useSingleRun(action: () => Promise<void>): () => Promise<void> {
  const running = useRef<Promise<void> | undefined>(undefined);
  return () => {
    running.current ??= action().finally(() => {
      running.current = undefined;
    });
    return running.current;
  };
}

const changeCount = new Store(0);

/** Reloads everything on screen. */
export function refresh(): void {
  changeCount.set(changeCount.value + 1);
}

export interface Loading<T> {
  readonly data?: T;
  readonly error?: Error;
}

/** Loads when `inputs` change, after `refresh`, and every `pollMs` while the page is visible. */
export function useLoad<T>(load: () => Promise<T>, inputs: readonly unknown[], pollMs?: number): Loading<T> {
  const changes = useStore(changeCount);
  const [, redraw] = useState({});
  // New inputs get a new object, so that one container's data never shows under another's name.
  const state = useMemo<{ data?: T; error?: Error }>(() => ({}), inputs);
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const schedule = () => {
      timer = setTimeout(() => (document.hidden ? schedule() : void run()), pollMs);
    };
    const run = async () => {
      const outcome = await load().then(
        (data) => ({ data, error: undefined }),
        (error: Error) => ({ error }),
      );
      if (!isCurrent) return;
      Object.assign(state, outcome);
      redraw({});
      if (pollMs !== undefined) schedule();
    };
    void run();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [state, changes]);
  return { ...state };
}

type Params = Readonly<Record<string, string | undefined>>;

export interface Route {
  page: string;
  params: Params;
}

function readRoute(): Route {
  const [, page, query] = /^#\/(\w*)\??(.*)/.exec(location.hash) ?? [];
  return { page: page || 'map', params: Object.fromEntries(new URLSearchParams(query)) };
}

/** The address: `#/PAGE?PARAMS`. */
export const route = new Store(readRoute());
addEventListener('hashchange', followAddress);

/** A guard returns true to keep the page at its current address. */
export const routeGuards = new Set<(next: Route) => boolean>();

function followAddress(): void {
  const next = readRoute();
  const { page, params } = route.value;
  if ([...routeGuards].some((holds) => holds(next))) history.replaceState(null, '', href(page, params));
  else route.set(next);
}

export function href(page: string, params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) if (value) query.set(name, value);
  return query.size === 0 ? `#/${page}` : `#/${page}?${query}`;
}

export function navigate(page: string, params?: Params): void {
  location.hash = href(page, params);
  followAddress();
}

/** Changes some parameters of the current address. */
export function setParams(params: Params): void {
  navigate(route.value.page, { ...route.value.params, ...params });
}
