/** Collects the metrics of `executionProfile()`. */
import type { StoreOperation } from '../graph/graph.ts';
import { fromJson } from '../graph/type-tags.ts';
import type { Value } from '../language/values.ts';
import type { Flow, Operator, Run } from './flow.ts';

interface Metric {
  readonly name: string;
  readonly reads: StoreOperation[];
  time: number;
  resultCount: number;
}

function operatorName(step: string): string {
  if (step === 'V') return 'GetVertices';
  if (/^(out|in|both)?E$/.test(step)) return 'GetEdges';
  if (/^(out|in|both|other)V?$/.test(step)) return 'GetNeighborVertices';
  if (step === 'inject') return 'ConstantSourceOperator';
  return step === 'coalesce' ? 'Coalesce' : `${step.charAt(0).toUpperCase()}${step.slice(1)}Operator`;
}

const rounded = (number: number): number => Math.round(number * 100) / 100;

/** Attributes time and reads to the step that is running. Only one step of a traversal runs at a time. */
export class Profiler {
  readonly #run: Run;
  readonly #metrics: Metric[] = [];
  #current: Metric | undefined;
  #sinceMs = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  measure(step: string, operator: Operator): Operator {
    const metric: Metric = { name: operatorName(step), reads: [], time: 0, resultCount: 0 };
    this.#metrics.push(metric);
    return (input, frame) => this.#measured(operator(input, frame), metric);
  }

  async *#measured(flow: Flow, metric: Metric): Flow {
    const consumer = this.#current;
    this.#switchTo(metric);
    for await (const batch of flow) {
      for (const { bulk } of batch) metric.resultCount += bulk;
      this.#switchTo(consumer);
      yield batch;
      this.#switchTo(metric);
    }
    this.#switchTo(consumer);
  }

  #switchTo(metric: Metric | undefined): void {
    const nowMs = this.#run.budget.elapsedMs;
    if (this.#current) this.#current.time += nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    this.#current = metric;
    this.#run.graph.onRead = metric && ((read) => metric.reads.push(read));
  }

  report(gremlin: string): Value {
    const totalTime = this.#metrics.reduce((sum, { time }) => sum + time, 0);
    const partitions = this.#run.context.engine.resources.listPartitionKeyRanges(this.#run.graph.path).length;
    const metrics = this.#metrics.map(({ name, time, resultCount, reads }) => ({
      name,
      time: rounded(time),
      annotations: { percentTime: rounded((100 * time) / (totalTime || 1)) },
      counts: { resultCount },
      storeOps: reads.map(({ isCrossPartition, ...read }) => ({
        fanoutFactor: isCrossPartition ? partitions : 1,
        ...read,
        time: rounded(read.time),
      })),
    }));
    return fromJson({ gremlin, totalTime: rounded(totalTime), metrics });
  }
}
