import { createRequire } from 'node:module';

/** Loads a package at the first call. Every process of a server would otherwise pay for it at its start. */
export function lazyPackage<T>(name: string): () => T {
  let loaded: T | undefined;
  return () => {
    loaded ??= createRequire(import.meta.url)(name) as T;
    return loaded;
  };
}
