import type { ShardCall, ShardOutcome } from '../../engine/index.ts';
import type { ControlRequest, ControlResult } from '../control.ts';
import { combineStatus } from './combine.ts';
import { MetricsSum } from './metrics-sum.ts';
import { ShardBackup } from './shard-backup.ts';
import { Worker, type WorkerOptions } from './worker.ts';

type Answer = (request: ControlRequest) => Promise<ControlResult>;

/**
 * Under `--workers`, a region's first process has the listeners and shard 0, and a worker for each other
 * shard. It passes the parent's requests on and combines the answers, so the parent sees one region.
 */
export class Workers {
  readonly #workers: readonly Worker[];
  readonly #runtime: WorkerOptions['runtime'];
  readonly #metrics = new MetricsSum();
  readonly #own: Answer;
  readonly #backup = new ShardBackup();
  /** The last request on each subject that a restarted worker has to hear. */
  readonly #history = new Map<string, ControlRequest>();

  /** `own` answers for shard 0. */
  constructor(options: Omit<WorkerOptions, 'history'>, own: Answer) {
    const history = () => [...this.#history.values()];
    this.#own = own;
    this.#runtime = options.runtime;
    this.#workers = Array.from(
      { length: options.config.shards - 1 },
      (_, index) => new Worker({ ...options, history }, index + 1),
    );
  }

  /** Undefined if no worker serves the shard now. */
  serve(call: ShardCall): Promise<ShardOutcome> | undefined {
    return this.#workers[call.shard - 1]?.serve(call);
  }

  async answer(request: ControlRequest): Promise<ControlResult> {
    switch (request.kind) {
      case 'open':
        this.#history.set(request.kind, request);
        return (await Promise.all([this.#own(request), ...this.#workers.map((worker) => worker.start())]))[0];
      case 'listen': {
        const answer = await this.#own(request);
        const workers = this.#workers.flatMap(({ addresses }) => addresses ?? []);
        return answer.kind === 'place' ? { ...answer, place: { ...answer.place, workers } } : answer;
      }
      case 'status': {
        const all = await this.#askAll(request);
        const status = combineStatus(all.map((one) => (one?.kind === 'status' ? one.status : undefined)));
        return status === undefined ? { kind: 'failed', message: 'not open' } : { kind: 'status', status };
      }
      case 'metrics': {
        const all = await this.#askAll(request);
        const readings = all.map((one) => (one?.kind === 'metrics' ? one.metrics : undefined));
        const metrics = this.#metrics.update(readings, this.#runtime.nowMs());
        return metrics === undefined ? { kind: 'failed', message: 'not open' } : { kind: 'metrics', metrics };
      }
      case 'unserved':
      case 'slow':
        return this.#own(request);
      case 'backup':
        return this.#backUp(request);
      case 'close':
        // Requests in flight at the listeners still need the workers.
        try {
          return await this.#own(request);
        } finally {
          await Promise.all(this.#workers.map((worker) => worker.ask(request)));
        }
      default:
        this.#history.set('id' in request ? `fault ${request.id}` : request.kind, request);
        return (await this.#askAll(request))[0];
    }
  }

  #askAll(request: ControlRequest) {
    return Promise.all([this.#own(request), ...this.#workers.map((worker) => worker.ask(request))]);
  }

  async #backUp(request: Extract<ControlRequest, { kind: 'backup' }>): Promise<ControlResult> {
    const shards = [...this.#workers.keys(), this.#workers.length];
    const bytes = await this.#backup.serve(request.request, shards, async (shard) => {
      const answer = await (this.#workers[shard - 1]?.ask(request) ?? this.#own(request));
      return answer?.kind === 'bytes' ? Buffer.from(answer.base64, 'base64') : undefined;
    });
    return bytes === undefined ? { kind: 'done' } : { kind: 'bytes', base64: bytes.toString('base64') };
  }
}
