/** What the explorer keeps in the browser for each container. */
import { useState } from 'preact/hooks';
import type { ContainerName } from '../api/types.ts';

/** State that outlives the page. If the storage is full, `set` returns false and the value lasts until a reload. */
export function useStored<T>(storage: Storage, topic: string, name: ContainerName, initial: () => T) {
  // Each account's console has its own path.
  const key = `orrery.${topic}.${JSON.stringify([location.pathname, name.database, name.container])}`;
  const read = (): T => {
    try {
      return JSON.parse(storage.getItem(key) ?? '');
    } catch {
      return initial();
    }
  };
  const [value, setValue] = useState(read);
  const set = (next: T): boolean => {
    setValue(next);
    try {
      storage.setItem(key, JSON.stringify(next));
      return true;
    } catch {
      return false;
    }
  };
  return [value, set, read] as const;
}
