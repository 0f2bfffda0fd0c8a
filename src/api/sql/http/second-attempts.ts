import type { Service } from './exchange.ts';

const REMEMBERED_MAX = 1_000;

/** For a refusal that should change what a client does. One that comes back unchanged gets no second. */
export class SecondAttempts {
  readonly #refused = new WeakMap<Service, Set<string>>();

  /** True for every second call with this description of a request. */
  isSecond(service: Service, request: string): boolean {
    const refused = this.#refused.get(service) ?? new Set();
    this.#refused.set(service, refused);
    if (refused.delete(request)) return true;
    if (refused.size >= REMEMBERED_MAX) refused.clear();
    refused.add(request);
    return false;
  }
}
