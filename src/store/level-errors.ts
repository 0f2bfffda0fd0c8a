/** Translates LevelDB's errors into the store's. */
import { StoreDamagedError, StoreFailedError, StoreLockedError, StoreShortageError } from './store.ts';

/** LevelDB's message for a table or log that is missing or unreadable. */
const LOST_FILE = /^IO error: .*\.(ldb|log): (No such file or directory|Input\/output error|I\/O error)$/;
/** LevelDB reports ENOSPC, EDQUOT, EMFILE, ENFILE and ENOMEM only by their system messages. */
const SHORTAGE = /No space left on device|quota exceeded|Too many open files|Cannot allocate memory/;
/** Node.js reports such shortages by code. */
const SHORTAGE_CODES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM'];

/** StoreDamagedError for an error in which LevelDB reports damage; any other error as it is. */
export function asDamage(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const isDamage = ('code' in error && error.code === 'LEVEL_CORRUPTION') || LOST_FILE.test(error.message);
  return isDamage ? new StoreDamagedError(`LevelDB reports "${error.message}"`, { cause: error }) : error;
}

/** Why the store cannot be opened: it is locked, the system lacks resources, or it has failed. */
export function openingError(error: unknown, directory: string): Error {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
  const reason = cause instanceof Error ? cause.message : String(cause);
  if (code === 'LEVEL_LOCKED') return new StoreLockedError(`${directory} is in use: ${reason}`, { cause });
  const message = `${directory} cannot be opened: ${reason}`;
  const isShortage = SHORTAGE.test(reason) || SHORTAGE_CODES.includes(code);
  return new (isShortage ? StoreShortageError : StoreFailedError)(message, { cause });
}
