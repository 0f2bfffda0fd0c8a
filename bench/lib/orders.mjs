// Orders of about 1 KB, as an application stores them: a date, three lines and a long note.
import { PROSE } from './requests.mjs';

export const TENANTS = 20;
const NOTE_LENGTH = 650;
const START_MS = 1_700_000_000_000;

/** Visits every number below `count` once, in a scattered order. */
export const scatteredIn = (count) => (n) => (n * 7_919) % count;

/** The n-th of `count` orders. Fifty have one `group`, and no two of them have the same `at`. */
export function orderOf(n, count) {
  const start = (n * 7_919) % (PROSE.length - NOTE_LENGTH);
  return {
    email: `Customer${n}@example.test`,
    tenant: `t${n % TENANTS}`,
    group: Math.floor(n / 50),
    state: n % 4 === 0 ? 'open' : 'done',
    priority: n % 3,
    at: new Date(START_MS + 1_000 * scatteredIn(count)(n)),
    lines: [1, 2, 3].map((line) => ({ sku: `sku-${(n * line) % 1_000}`, quantity: line, price: line + 0.5 })),
    note: PROSE.slice(start, start + NOTE_LENGTH),
    channel: `c${n % 10}`,
    coupon: `k${Math.floor(n / 20)}`,
    total: (n % 500) + 0.5,
  };
}
