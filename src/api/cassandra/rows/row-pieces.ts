import type { Request } from '../request.ts';

const WORK_PER_BYTE = 2;

/**
 * Passes rows to `take` in short pieces, and lets other requests run between them. Returns false as soon as
 * `take` does.
 */
export async function inPieces<T>(
  { budget, rowWork }: Request,
  rows: readonly T[],
  take: (piece: readonly T[]) => boolean,
): Promise<boolean> {
  for (let end = 0; end < rows.length;) {
    if (budget.isDue) await budget.turn();
    const start = end;
    do {
      const row = rows[end++];
      budget.add(rowWork + (Buffer.isBuffer(row) ? WORK_PER_BYTE * row.length : 0));
    } while (end < rows.length && !budget.isDue);
    if (!take(rows.slice(start, end))) return false;
  }
  return true;
}
