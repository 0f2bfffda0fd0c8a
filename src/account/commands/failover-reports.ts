/**
 * The account keeps a report on each of its latest forced failovers: how many writes it put at risk. A report
 * is first an estimate, and is sent again with exact counts once the lost region answers.
 */
import { movedHomes } from '../deciders/lost-homes.ts';
import { withChanges } from '../directory/account-change.ts';
import type { FailoverReport } from '../failover-report.ts';
import { shardState } from '../shards/shard-state.ts';
import type { AccountState } from '../state.ts';
import type { Command } from './command.ts';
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

/** Reports a forced move of homes in the change that makes it, so that no crash can separate the two. */
export function withMovedHomes(state: AccountState, command: Command, decision: Decision): Decision {
  const inner = command.kind === 'inShard' ? command.command : command;
  if (inner.kind !== 'takeOffline' || inner.estimate === undefined) return decision;
  const { change } = decision;
  const seen = (whole: AccountState) =>
    command.kind === 'inShard' ? shardState(whole, command.shard) : whole;
  const after = seen(withChanges(state, [change]));
  const homes = movedHomes(seen(state), after, inner.region);
  if (homes.length === 0) return decision;
  const report = { ...inner.estimate, id: change.revision, successor: after.regions[0]?.name ?? '', homes };
  const fields = { ...change.fields, ...reportFailover(state, report).change.fields };
  return { ...decision, change: { ...change, fields } };
}
