/** Records a finished command in `system.profile`, with the fields of MongoDB's entries that apply here. */
import { collectionOf, kindOf } from '../activity.ts';
import { DateTime, type Doc, doc, encodeDocument, isDoc, MongoError, show } from '../bson/index.ts';
import { listedCommand } from '../commands/operations.ts';
import { returnedCount } from '../commands/slow-report.ts';
import { compileFilter } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import type { QueryRecord } from '../query/read-work.ts';
import { filterOf, type ProfileSettings } from './profiler.ts';

/** `reply` may be an error. */
export function noteInProfile(operation: Operation, reply: Doc, decidedIn = operation.decided?.region): void {
  const { services, database, name } = operation;
  const settings = services.activity.profiler.settingsOf(database);
  if (settings === undefined || settings.level === 0 || name === 'profile') return;
  const millis = Math.floor(services.runtime.monotonicMs() - operation.arrivedMs);
  try {
    for (const entry of selected(operation, settings, millis, () =>
      entriesOf(operation, reply, millis, decidedIn),
    ))
      services.activity.profiler.add(database, encodeDocument(entry));
  } catch (error) {
    // The filter's `$expr` may fail, or the entry may be nested too deeply. The command has taken effect by
    // now, so it keeps its reply.
    if (!(error instanceof MongoError)) throw error;
    services.warn?.(`The profiler left out a ${name}: ${JSON.stringify(error.message)}`);
  }
}

function selected(
  operation: Operation,
  settings: ProfileSettings,
  millis: number,
  entries: () => Doc[],
): Doc[] {
  const { runtime } = operation.services;
  if (settings.level === 2) return entries();
  const filter = filterOf(settings);
  if (filter === undefined) {
    const isSlow = millis >= settings.slowMs && !(operation.continued ?? operation).isAwaiting;
    return isSlow && runtime.random() < settings.sampleRate ? entries() : [];
  }
  const matcher = compileFilter(filter, { nowMs: operation.startedMs, random: () => runtime.random() });
  return entries().filter((entry) => matcher.test(entry));
}

/** As in MongoDB, each statement of an `update` or `delete` has an entry, and an `insert` has one in all. */
function entriesOf(operation: Operation, reply: Doc, millis: number, decidedIn: string | undefined): Doc[] {
  const { client, database, body, continued } = operation;
  const kind = kindOf(operation);
  const given = kind === 'update' || kind === 'delete' ? body.get(`${kind}s`) : undefined;
  const statements = Array.isArray(given) && !reply.has('code') ? given.filter(isDoc) : [body];
  const defaults = doc(kind === 'update' && !reply.has('code') ? { multi: false, upsert: false } : {});
  const [failed] = (reply.get('writeErrors') ?? []) as Doc[];
  const runCount = failed && body.get('ordered') !== false ? Number(failed.get('index')) + 1 : undefined;
  return statements.slice(0, runCount).map((statement) =>
    doc({
      op: kind === 'delete' ? 'remove' : kind,
      ns: `${database}.${collectionOf(operation) ?? '$cmd'}`,
      command: listedCommand(new Map([...statement, ...defaults, ...statement])),
      originatingCommand: continued && listedCommand(continued.body),
      // The statements of one command run together, so their work is not known one by one.
      ...(statements.length === 1 && !reply.has('code') && workOf(operation, reply)),
      ...(reply.has('code') && failureOf(reply)),
      decidedIn,
      protocol: 'op_msg',
      millis,
      ts: new DateTime(Math.floor(operation.services.runtime.nowMs())),
      client: client.peer,
      appName: client.appName,
    }),
  );
}

function failureOf(reply: Doc) {
  return { ok: 0, errMsg: reply.get('errmsg'), errName: reply.get('codeName'), errCode: reply.get('code') };
}

function workOf(operation: Operation, reply: Doc) {
  const { queries, examined } = (operation.continued ?? operation).work;
  const [query] = queries;
  const kind = kindOf(operation);
  const count = Number(reply.get('n') ?? 0);
  const nUpserted = Number(reply.has('upserted'));
  return {
    // A cursor does not count its keys by batch.
    keysExamined: operation.work.queries.length > 0 ? operation.work.examinedKeys : undefined,
    ...(query && { docsExamined: examined, planSummary: planSummary(query) }),
    hasSortStage: query?.stats.sortsInMemory || undefined,
    nreturned: reply.has('cursor') ? returnedCount(reply) : undefined,
    ...(kind === 'insert' && { ninserted: count }),
    ...(kind === 'update' && { nMatched: count - nUpserted, nModified: reply.get('nModified'), nUpserted }),
    ...(kind === 'delete' && { ndeleted: count }),
    requestCharge: operation.charge,
  };
}

function planSummary({ plan, stats }: QueryRecord): string {
  if (plan === undefined) return 'EOF';
  if (plan.key !== undefined) return 'IDHACK';
  const indexes = stats.access?.views.map(({ index }) => index) ?? (stats.usesIndex ? plan.used : []);
  return indexes.map(({ key }) => `IXSCAN ${show(key)}`).join(', ') || 'COLLSCAN';
}
