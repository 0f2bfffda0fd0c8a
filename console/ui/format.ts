/** Numbers and times for people. A dash means that there is no data. */

export function formatNumber(value: number | null | undefined, unit = '', digits = 1): string {
  if (value === null || value === undefined) return '–';
  return `${value.toLocaleString('en', { maximumFractionDigits: digits })} ${unit}`.trim();
}

export function formatCount(count: number, noun: string): string {
  return formatNumber(count, count === 1 ? noun : `${noun}s`);
}

export function formatMs(ms: number | null | undefined): string {
  return ms && ms >= 1000 ? formatNumber(ms / 1000, 's') : formatNumber(ms, 'ms', ms && ms < 10 ? 1 : 0);
}

export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return formatNumber(bytes / 1000 ** power, ['B', 'kB', 'MB', 'GB', 'TB'][power]);
}

export function formatTime(unixMs: number): string {
  return new Date(unixMs).toISOString().replace('T', ' ').replace('Z', ' UTC');
}
