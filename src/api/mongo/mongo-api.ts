import { withForwardableWrites } from '../../engine/index.ts';
import { type Cancel, CooperativeScheduler, type Runtime, waitUntil } from '../../runtime/index.ts';
import type { ApiContext, ConnectionApi } from '../protocol/index.ts';
import { Activity } from './activity.ts';
import { ObjectId } from './bson/index.ts';
import { CappedTrimmer } from './capped/capped-trimmer.ts';
import { Catalog } from './catalog/catalog.ts';
import { CatalogIndex } from './catalog/catalog-index.ts';
import { upgradeIndexes } from './catalog/index-upgrade.ts';
import { Temporaries } from './catalog/temporaries.ts';
import { type KeyedMessage, KeyedWrites } from './commands/keyed-writes.ts';
import { toMongoError } from './error-reply.ts';
import { type ForwardedCommand, renewForwarded, serveForwarded } from './nodes/homes.ts';
import { moveCursors } from './nodes/moved-cursors.ts';
import { type NodeMessage, RegionNodes, type WatermarkMessage } from './nodes/region-nodes.ts';
import { answerNode } from './nodes/relay.ts';
import type { Services } from './operation.ts';
import { ClusterClock } from './session/cluster-time.ts';
import { settleAbandoned } from './session/commit-outcome.ts';
import { Cursors } from './session/cursors.ts';
import { KeyTurns, type TurnMessage } from './session/key-turns.ts';
import { NextAttempts } from './session/next-attempts.ts';
import { Provisionals } from './session/provisionals.ts';
import { SESSION_TIMEOUT_MINUTES, Sessions } from './session/sessions.ts';
import { AnsweringShards } from './session/snapshot-company.ts';
import { SpanForecast } from './session/span-forecast.ts';
import { Watermarks } from './session/watermarks.ts';
import { runStatement } from './statement.ts';
import { Monitors } from './wire/monitors.ts';
import { Scram } from './wire/scram.ts';
import { Topology } from './wire/topology.ts';
import { WireConnection } from './wire/wire-connection.ts';
import { deleteExpired, EXPIRY_INTERVAL_MS } from './write/ttl-monitor.ts';

const TRANSACTIONS_WAIT = { pollMs: 2, timeoutMs: 1_000 };

/** Creates the MongoDB API of one region. */
export function createMongoApi(context: ApiContext): ConnectionApi {
  const { runtime } = context;
  const newObjectId = objectIdGenerator(runtime);
  const processId = newObjectId();
  const index = new CatalogIndex(context.engine);
  const provisionals: Provisionals = new Provisionals(
    () => services,
    index,
    processId.hex,
    (...all) => settleAbandoned(services, ...all),
  );
  const clock = new ClusterClock(runtime);
  const catalog = new Catalog({
    ...context,
    clock,
    index,
    vacate: (holder, by) => provisionals.vacate(holder, by),
  });
  const nodes = new RegionNodes(context);
  const [cursors, sessions] = [new Cursors(), new Sessions()];
  const services: Services = {
    ...context,
    nodes,
    catalog,
    clock,
    provisionals,
    temporaries: new Temporaries(catalog, runtime),
    activity: new Activity(Number.parseInt(processId.hex.slice(8, 15), 16)),
    capped: new CappedTrimmer(),
    cursors,
    forwardedTransactions: new Map(),
    keyTurns: new KeyTurns(context),
    monitors: new Monitors(runtime, nodes),
    nextAttempts: new NextAttempts(),
    sessions,
    shards: new AnsweringShards(),
    spans: new SpanForecast(),
    scram: new Scram(context),
    topology: new Topology(context, processId, nodes),
    watermarks: new Watermarks({ ...context, catalog, clock, nodes }),
    scheduler: new CooperativeScheduler(runtime),
    startedMs: runtime.nowMs(),
    connections: { current: 0, totalCreated: 0 },
    newObjectId,
  };
  const forOtherRegions = { ...services, engine: withForwardableWrites(context.engine) };
  const keyedWrites = new KeyedWrites(services, forOtherRegions);
  const stopExpiry = startExpiry(services);
  return {
    accept: (connection) => new WireConnection(services, connection),
    runStatement: (statement) => runStatement(services, statement),
    handOver: () => moveCursors(services, cursors).then(() => awaitTransactions(services, sessions)),
    answerNode(message) {
      const sent = message as KeyedMessage | TurnMessage | NodeMessage;
      if (sent.kind === 'takeTurn' || sent.kind === 'endTurn') return services.keyTurns.answer(sent);
      return sent.kind === 'write' || sent.kind === 'kill'
        ? keyedWrites.answer(sent)
        : answerNode(services, sent);
    },
    serveForwarded: async (message, lacking) => {
      const sent = message as ForwardedCommand | WatermarkMessage;
      if ('payload' in sent) return serveForwarded(forOtherRegions, sent, lacking);
      return { answer: await services.watermarks.receive(sent), places: [] };
    },
    close() {
      stopExpiry();
      services.watermarks.close();
      services.cursors.expire(Infinity);
      services.topology.close();
    },
  };
}

/** A transaction cannot move, so a node that leaves waits briefly for a moment at which none is open. */
async function awaitTransactions(
  { runtime, forwardedTransactions }: Services,
  sessions: Sessions,
): Promise<void> {
  const haveEnded = () =>
    !sessions.hasOpenTransaction && !forwardedTransactions.values().some(({ isOpen }) => isOpen);
  await waitUntil(runtime, haveEnded, TRANSACTIONS_WAIT);
}

function objectIdGenerator(runtime: Runtime): () => ObjectId {
  const instance = runtime.uuid().slice(-10);
  const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0').slice(-digits);
  let counter = 0;
  return () => new ObjectId(hex(Math.floor(runtime.nowMs() / 1000), 8) + instance + hex(counter++, 6));
}

function startExpiry(services: Services): Cancel {
  const { runtime, cursors, sessions } = services;
  let isDeleting = false;
  let isSweeping = false;
  const sweep = async () => {
    isSweeping = true;
    // `toMongoError` reports unexpected errors. After an expected one, the next sweep resumes the work.
    const report = (error: unknown) => toMongoError(error, services);
    await services.temporaries.sweep().catch(report);
    await services.provisionals.sweep().catch(report);
    await upgradeIndexes(services);
    isSweeping = false;
  };
  const expire = () => {
    cursors.expire(runtime.nowMs());
    sessions.expire(runtime.nowMs());
    services.nextAttempts.expire(runtime.nowMs());
    const oldestMs = runtime.nowMs() - SESSION_TIMEOUT_MINUTES * 60_000;
    services.activity.sessions.forgetBefore(oldestMs);
    for (const [session, { startedMs }] of services.forwardedTransactions)
      if (startedMs < oldestMs) services.forwardedTransactions.delete(session);
    renewForwarded(services);
    services.capped.forgetDropped(services);
    services.activity.forgetDropped(services);
    cancel = runtime.after(EXPIRY_INTERVAL_MS, expire);
    if (!isSweeping) void sweep();
    services.catalog.keepDropped().catch((error: unknown) => toMongoError(error, services));
    if (isDeleting) return;
    isDeleting = true;
    void deleteExpired(services)
      .catch(services.onFault)
      .finally(() => {
        isDeleting = false;
      });
  };
  let cancel = runtime.after(EXPIRY_INTERVAL_MS, expire);
  return () => cancel();
}
