import { AssertionError, WorkBudget } from '../../base/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import { AccessResources } from '../catalog/access-resources.ts';
import { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { createResources } from '../catalog/resources.ts';
import { createScriptResources } from '../catalog/script-resources.ts';
import type { Engine } from '../engine.ts';
import type { EngineItems, Items } from '../items-interface.ts';
import type { ResultHead } from '../messages.ts';
import { defineItems } from '../operations.ts';
import { throughIndexing } from '../requests/indexing-backlog.ts';
import { demandFit, demandShallow } from '../requests/message-size.ts';
import { TokenSeal } from '../requests/token-seal.ts';
import { decodeError, withErrors } from '../requests/wire-error.ts';
import { bodiesOf, replayedOf } from '../writes/draft.ts';
import { modelWrites } from '../writes/write-runner.ts';
import { spansShards, transactAcrossShards } from './cross-shard-writes.ts';
import {
  awaitsCorrection,
  indexFigures,
  listConflicts,
  readMany,
  readRetry,
  usage,
  whereFound,
} from './scatter-gather.ts';
import { ShardRouter, type ShardRouterOptions } from './shard-router.ts';
import { withKeysInAllShards } from './unique-keys.ts';

function noPartition(): never {
  throw new AssertionError('only shards open partitions');
}

const NO_PARTITIONS = {
  get: noPartition,
  requireOpen: noPartition,
  openAll: async () => undefined,
  servingOf: () => new Set<PartitionWriter>(),
};

/** The engine of a region with several shards: it serves metadata itself, and routes everything else. */
export function createRoutedEngine(options: ShardRouterOptions): Engine {
  const { directory, region } = options;
  const router = new ShardRouter(options);
  const containers = new Containers(directory, NO_PARTITIONS);
  const host = { openSource: noPartition };
  const resources = createResources({ ...options, containers, partitions: NO_PARTITIONS, host });
  resources.indexFigures = (path) => indexFigures(router, path);
  resources.usage = (path, rangeId) => usage(router, path, rangeId);
  resources.replaceContainer = async (path, body, ifMatch, model) => {
    containers.container(path);
    return withKeysInAllShards({ ...options, router }, path, model?.uniqueKeys ?? [], () =>
      router.call('replaceContainer', { path }, body, ifMatch, model),
    );
  };
  const engine: Engine = {
    get account() {
      return directory.state;
    },
    region,
    resources,
    items: withWrites(options, routedItems(options.runtime, router), () => engine),
    access: new AccessResources({ ...options, seal: new TokenSeal(directory.state.tokenSecret) }),
    scripts: {
      ...createScriptResources({ ...options, containers }),
      async execute(execution) {
        demandShallow(execution.arguments);
        return router.call('execute', execution);
      },
    },
    pay: (request, units) => router.call('pay', request, units),
    forwarding: {
      forward: (...all) => router.call('forward', ...all),
      positions: (...all) => router.call('positions', ...all),
      reach: (...all) => router.call('reach', ...all),
    },
    conflicts: {
      list: (path, withDetails, withHidden) => listConflicts(router, path, withDetails, withHidden),
      awaitsCorrection: (path) => awaitsCorrection(router, path),
      read: (path, id, key) =>
        throughSplits(() => whereFound(router, path, (one) => router.call('readConflict', one, id, key))),
      delete: (path, id, key) =>
        throughSplits(() => whereFound(router, path, (one) => router.call('deleteConflict', one, id, key))),
    },
  };
  return engine;
}

function withWrites(options: ShardRouterOptions, items: Items, engineOf: () => Engine): EngineItems {
  const writes = modelWrites(options, items);
  const scheduler = new CooperativeScheduler(options.runtime);
  return {
    ...items,
    ...writes,
    async transactMany(scope, body, budget) {
      const engine = engineOf();
      if (!spansShards(engine, scope)) return writes.transactMany(scope, body, budget);
      return transactAcrossShards({ ...options, engine }, scope, body, budget ?? new WorkBudget(scheduler));
    },
  };
}

function routedItems(runtime: Runtime, router: ShardRouter): Items {
  const call = router.call.bind(router) as (name: keyof Items, ...all: unknown[]) => Promise<ResultHead>;
  return {
    ...defineItems((name) => call.bind(undefined, name)),
    query: throughIndexing(runtime, async (request) => {
      demandShallow(request.spec.parameters);
      return router.call('query', request);
    }),
    scan: throughIndexing(runtime, async (request) => {
      demandShallow(request.filter);
      return router.call('scan', request);
    }),
    readMany: (request) => throughSplits(() => readMany(router, request)),
    readRetry: (request) => readRetry(router, request),
    attempt: (scope, work) => router.attempt(scope, work),
    async replay(scope, attempt) {
      demandFit(bodiesOf(attempt));
      return replayedOf(await router.call('replay', scope, attempt));
    },
    async stage(target, change) {
      demandFit([change.kind === 'put' ? change.body : undefined]);
      return router.call('stage', target, change);
    },
    batch: async (request) => withErrors(await router.call('batch', request), decodeError),
    bulk: async (request) => withErrors(await router.call('bulk', request), decodeError),
  };
}
