const PAUSE_MS = 100;
/** About a minute of attempts. */
const ATTEMPTS_MAX = 600;

/** Whether an error says that the process or the system has too many open files. */
export function lacksDescriptors(error: unknown): boolean {
  return ['EMFILE', 'ENFILE'].includes(Object(error).code);
}

/**
 * Repeats `open` while no descriptor is free. A burst of connections can take them all, and a store needs one
 * for each batch.
 */
export async function withDescriptor<T>(open: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await open();
    } catch (error) {
      if (!lacksDescriptors(error) || attempt === ATTEMPTS_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  }
}
