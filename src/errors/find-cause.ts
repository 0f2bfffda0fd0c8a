/** The first error of the given class in the chain of causes that starts with `error`. */
export function findCause<E extends Error>(error: unknown, type: new (...args: never[]) => E): E | undefined {
  for (let link = error; link instanceof Error; link = link.cause) if (link instanceof type) return link;
  return undefined;
}
