import { formatTime } from '../ui/format.ts';

/** A moment to the second, in the browser's time zone as the charts have it. */
export function Time({ unixMs }: { unixMs: number }) {
  const date = new Date(unixMs);
  return (
    <time dateTime={date.toISOString()} title={formatTime(unixMs)}>
      {date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })},{' '}
      {date.toLocaleTimeString('en-GB')}
    </time>
  );
}
