/** Lets a job read the records of a snapshot, on whichever thread it runs. */
import { type Job, type JobContext, type JobOrder, runJob } from '../../runtime/index.ts';
import { viewOf } from '../files/record.ts';
import { type RunsDescription, withRuns } from '../run-descriptions.ts';
import type { KeyRange, Runs } from '../runs.ts';
import { scanBatches } from '../scan-batches.ts';
import type { StoreSnapshot } from '../store.ts';
import { MergingReader } from './merging-reader.ts';
import { RunSnapshot } from './run-snapshot.ts';

/** Key and value are valid only during the call. A result other than undefined is awaited; false stops. */
export type VisitRecord = (key: Uint8Array, value: Uint8Array) => Promise<boolean> | undefined;

/** Gets the function that visits its records in order. */
export type ScanWork<Output> = (
  scan: (visit: VisitRecord) => Promise<void>,
  context: Omit<JobContext, 'disk'>,
) => Promise<Output>;

interface ScanInput extends RunsDescription {
  /** In key order. */
  readonly ranges: readonly KeyRange[];
}

export interface ScanJob<Output> extends Job<ScanInput, Output> {
  readonly work: ScanWork<Output>;
}

const KEYS_PER_TURN = 128;

export function scanJob<Output>(name: string, work: ScanWork<Output>): ScanJob<Output> {
  return {
    name,
    work,
    run: (input, context) =>
      withRuns(input, context, (runs) =>
        work((visit) => visitRuns(runs, input.ranges, visit, context), context),
      ),
  };
}

/** @throws as a read of the snapshot. */
export function runScanJob<Output>(
  job: ScanJob<Output>,
  snapshot: StoreSnapshot,
  ranges: readonly KeyRange[],
  order: Omit<JobOrder, 'bytes' | 'disk'>,
): Promise<Output> {
  const [first, last] = [ranges[0] as KeyRange, ranges.at(-1) as KeyRange];
  // A store that is encrypted or in memory has no files that a job could read.
  if (!(snapshot instanceof RunSnapshot))
    return job.work((visit) => visitSnapshot(snapshot, ranges, visit, order), order);
  return snapshot.lend({ from: first.from, to: last.to }, ({ description, disk, bytes }) =>
    runJob(job, { ...description, ranges }, { ...order, disk, bytes }),
  );
}

async function visitRuns(
  runs: Runs,
  ranges: readonly KeyRange[],
  visit: VisitRecord,
  { turn }: JobContext,
): Promise<void> {
  for (const range of ranges) {
    const reader = new MergingReader(runs, range);
    try {
      for (let keys = 1; ; keys++, reader.advance()) {
        if (keys % KEYS_PER_TURN === 0) await turn();
        const record = reader.current ?? (await reader.read());
        if (record === undefined) break;
        if (record.isTombstone) continue;
        const { bytes, keyAt, valueAt, end } = record;
        const visiting = visit(viewOf(bytes, keyAt, valueAt), viewOf(bytes, valueAt, end));
        if (visiting !== undefined && !(await visiting)) return;
      }
    } finally {
      reader.close();
    }
  }
}

async function visitSnapshot(
  snapshot: StoreSnapshot,
  ranges: readonly KeyRange[],
  visit: VisitRecord,
  { turn }: Pick<JobContext, 'turn'>,
): Promise<void> {
  for (const range of ranges) {
    for await (const records of scanBatches(snapshot, range)) {
      await turn();
      for (const [key, value] of records) {
        const visiting = visit(key, value);
        if (visiting !== undefined && !(await visiting)) return;
      }
    }
  }
}
