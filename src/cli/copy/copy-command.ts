/** `orrery copy`: between any two accounts. NoSQL containers need only the public REST API. */

import { createHash } from 'node:crypto';
import pLimit from 'p-limit';
import { COPY_OPTIONS, environment, readFlags, type Values } from '../../config/index.ts';
import { SqlClient } from '../data/sql-client.ts';
import { onStopSignal } from '../stop-signals.ts';
import { CommandError, demandComplete, messageOf, printable, refuse, type Terminal } from '../terminal.ts';
import { AccountCopy } from './account-copy.ts';
import { type Connection, parseConnection } from './connection.ts';
import { CopyReport } from './report.ts';
import type { Scope } from './scope.ts';
import { StateFile } from './state-file.ts';
import { verify } from './verify.ts';

interface Job {
  readonly from: Connection;
  readonly to: Connection;
  readonly scope: Scope;
  readonly values: Values<typeof COPY_OPTIONS>;
}

const USAGE = 'usage: orrery copy [DATABASE[/CONTAINER]] --from CONNECTION --to CONNECTION [flags]';
/** Each range holds up to two pages of 4 MB in memory. */
const RANGES_AT_A_TIME = 4;
const PROGRESS_MS = 2000;
/** How long a copy without `--follow` waits for a server that has stopped answering. */
const OUTAGE_MS = 120_000;

/** Resolves to 0 if the target has everything, or if a signal ends `--follow`, and nothing was refused. */
export async function copy(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(COPY_OPTIONS, argv, environment());
  if (problems.length > 0) {
    refuse(terminal, values.json, problems);
    return 2;
  }
  let job: Job | undefined;
  try {
    const scope = scopeOf(positionals);
    if (values.verify && (values.follow || values.state !== undefined))
      throw new CommandError('--verify copies nothing, so it takes neither --follow nor --state');
    job = {
      scope,
      from: parseConnection(values.from, '--from'),
      to: parseConnection(values.to, '--to'),
      values,
    };
    return await run(job, new CopyReport(terminal, values.json));
  } catch (error) {
    refuse(terminal, values.json, [printable(messageOf(error))]);
    return job === undefined ? 2 : 1;
  }
}

function scopeOf(positionals: readonly string[]): Scope {
  const [place] = positionals;
  if (place === undefined) return { database: undefined, container: undefined };
  const [, database, container] = /^([^/]+)(?:\/([^/]+))?$/.exec(place) ?? [];
  // A misplaced connection string or key must not be echoed in a message as the name of a database.
  if (positionals.length > 1 || database === undefined || /AccountKey|=$/i.test(place))
    throw new CommandError(USAGE);
  return { database, container };
}

async function run({ from, to, scope, values }: Job, report: CopyReport): Promise<number> {
  const clientOf = ({ endpoint, key }: Connection, side: string) =>
    new SqlClient(endpoint, key, {
      outageMs: values.follow ? Number.POSITIVE_INFINITY : OUTAGE_MS,
      onOutage: (reason) => report.note(`waiting for the ${side}: ${reason}`),
    });
  const sides = { source: clientOf(from, 'source'), target: clientOf(to, 'target') };
  if (values.verify) return (await verify({ ...values, ...sides, report }, scope)) === 0 ? 0 : 1;
  const digest = createHash('sha256')
    .update(JSON.stringify([from.endpoint, to.endpoint, scope]))
    .digest('hex');
  const stateFile = new StateFile(values.state ?? `orrery-copy-${digest.slice(0, 12)}.json`);
  const account = new AccountCopy({ ...sides, stateFile, report, readers: pLimit(RANGES_AT_A_TIME) }, scope, {
    ...values,
    isContinued: values.follow || values.state !== undefined,
  });
  const signalled = new Promise<'stopped'>((resolve) => onStopSignal(() => resolve('stopped')));
  const timer = setInterval(() => report.progress(), PROGRESS_MS);
  let isStopped: boolean;
  try {
    isStopped =
      (await Promise.race([values.follow ? account.follow() : account.copy(), signalled])) === 'stopped';
  } finally {
    clearInterval(timer);
    if (stateFile.containers.size > 0) stateFile.save();
    else stateFile.remove();
  }
  const { counts } = account;
  const isWhole = counts.failed + counts.skipped === 0;
  if (isStopped) report.note(`stopped; the same command resumes from ${stateFile.path}`);
  else if (isWhole && values.state === undefined && (values.allowPartial || !account.hasStrayItems))
    stateFile.remove();
  report.finish(counts);
  demandComplete('copy', report.isPartial, values);
  return isWhole && (values.follow || !isStopped) ? 0 : 1;
}
