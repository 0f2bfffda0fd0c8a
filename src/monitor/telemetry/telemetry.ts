/** The contract with the OTLP exporter, which a process loads only if it has an endpoint. */
import type { HistogramSnapshot } from '../../base/index.ts';

export type OtlpProtocol = 'http/protobuf' | 'http/json' | 'grpc';

/** A signal without a protocol is off. */
export interface TelemetrySettings {
  readonly traces: OtlpProtocol | undefined;
  readonly metrics: OtlpProtocol | undefined;
  readonly metricIntervalMs: number;
  readonly metricTimeoutMs: number;
  /** Counters and histograms are exported as increases. */
  readonly isDelta?: boolean;
  /** The share of requests that are traced. With `followsParent`, a request's `traceparent` decides first. */
  readonly sampling: { readonly ratio: number; readonly followsParent: boolean };
  readonly spanBatches: {
    readonly scheduledDelayMillis: number;
    readonly exportTimeoutMillis: number;
    readonly maxQueueSize: number;
    readonly maxExportBatchSize: number;
  };
}

export type Labels = Readonly<Record<string, string | number>>;

export interface MetricFamily {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** Counters and histograms are cumulative. */
  readonly samples: { readonly labels: Labels; readonly value: number | HistogramSnapshot }[];
}

/** The client's `traceparent` and `tracestate`, as in HTTP headers. */
export type TraceCarrier = Readonly<Record<string, string | string[] | undefined>>;

/** What a span tells of a request. It names containers and properties, and never a value. */
export interface RequestFacts {
  readonly api: 'sql' | 'mongo' | 'cassandra' | 'gremlin' | 'table';
  /** Empty if the request names none; the same holds for `container`. */
  readonly database: string;
  readonly container: string;
  readonly operation: string;
  /** The request in its API's language, with `?` for each literal and parameter. */
  readonly shape: string;
  /** Request units. */
  readonly charge: number;
  /** The items that were loaded to find the result; null if the operation does not count them. */
  readonly itemsRead: number | null;
  readonly itemsReturned: number;
  readonly failed: boolean;
  /** Of a failed request: its HTTP status, or the error's number in its API. */
  readonly errorCode?: number | undefined;
  /** The region that has decided a write; undefined for a local one. */
  readonly decidedIn?: string | undefined;
}

export interface Telemetry {
  /** Records a request that has just ended. It calls `facts` only if the span is sampled. */
  readonly trace:
    | ((durationMs: number, facts: () => RequestFacts, parent?: TraceCarrier) => void)
    | undefined;
  /** Exports an account's metrics, until the returned function is called. */
  addMetrics(account: string, read: () => Promise<readonly MetricFamily[]>): () => void;
  /** Sends what is left, within a short time. Never rejects. */
  close(): Promise<void>;
}
