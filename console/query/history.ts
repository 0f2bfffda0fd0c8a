/** The most recent queries, kept in the browser. */
import type { ContainerName } from '../api/types.ts';
import type { Language } from './statements.ts';

interface Entry extends ContainerName {
  language: Language;
  text: string;
}

const STORAGE_KEY = 'orrery.queries';
const ENTRIES_MAX = 100;
const TEXT_LENGTH_MAX = 10_000;

function readAll(): Entry[] {
  return JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '[]');
}

/** Newest first. */
export function historyOf({ database, container }: ContainerName): Entry[] {
  return readAll().filter((entry) => entry.database === database && entry.container === container);
}

export function remember({ database, container }: ContainerName, language: Language, text: string): void {
  if (text.length > TEXT_LENGTH_MAX) return;
  const entry = { database, container, language, text };
  const others = readAll().filter((other) => JSON.stringify(other) !== JSON.stringify(entry));
  localStorage.setItem(STORAGE_KEY, JSON.stringify([entry, ...others].slice(0, ENTRIES_MAX)));
}
