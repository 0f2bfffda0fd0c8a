/**
 * The account keeps a report on each of its latest forced failovers: how many writes it put at risk. A report
 * is first an estimate, and is sent again with exact counts once the lost region answers.
 */
import type { FailoverReport } from '../failover-report.ts';
import type { AccountState } from '../state.ts';
import { type Decision, step } from './decision.ts';

const REPORTS_MAX = 20;

/** Adds a report, or replaces its earlier version. */
export function reportFailover(state: AccountState, report: FailoverReport): Decision<undefined> {
  const others = (state.failovers ?? []).filter(
    ({ id, shard }) => id !== report.id || shard !== report.shard,
  );
  const failovers = [...others, report].sort((a, b) => a.id - b.id).slice(-REPORTS_MAX);
  return { change: { ...step(state), fields: { failovers } }, result: undefined };
}
