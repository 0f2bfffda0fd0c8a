/**
 * `subject` with some methods replaced; the others still run on the object itself, private fields and all.
 */
export function wrapped<T extends object>(subject: T, replaced: Partial<T>): T {
  return new Proxy(subject, {
    get: (_, name) => {
      if (name in replaced) return Reflect.get(replaced, name);
      const value: unknown = Reflect.get(subject, name, subject);
      return typeof value === 'function' ? value.bind(subject) : value;
    },
  });
}
