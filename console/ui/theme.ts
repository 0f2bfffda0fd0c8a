import { Store } from './state.ts';

const STORAGE_KEY = 'orrery.theme';
const systemTheme = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';

/** `light` or `dark`: the system's theme until the user picks one. */
export const theme = new Store(localStorage.getItem(STORAGE_KEY) ?? systemTheme);
document.documentElement.dataset.theme = theme.value;

export function toggleTheme(): void {
  const next = theme.value === 'dark' ? 'light' : 'dark';
  document.documentElement.dataset.theme = next;
  localStorage.setItem(STORAGE_KEY, next);
  theme.set(next);
}
