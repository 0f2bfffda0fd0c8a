import type { ContainerName } from '../api/types.ts';

export type Figures = Record<string, number | null>;

export interface History {
  summary: Figures;
  points: (Figures & { time: number })[];
}

export interface LinkStaleness {
  source: string;
  target: string;
  p50Ms: number | null;
  p99Ms: number | null;
  curve: { ms: number; probability: number }[];
}

export interface ResourceLine {
  region: string | null;
  node: string | null;
  values: (number | null)[];
}

/** `GET /slas`. */
export interface Slas {
  stepSeconds: number;
  targets: Record<string, number>;
  account: History;
  /** Of the region and container that the request names. A status from 400 on is a figure too. */
  load: History;
  regions: (History & { region: string })[];
  resources: {
    times: number[];
    lines: Record<'cpuPercent' | 'memoryBytes' | 'diskBytes' | 'freeBytes', ResourceLine[]>;
  };
  staleness: LinkStaleness[];
  partitions: (ContainerName & {
    region: string;
    range: string;
    provisioned: number;
    peak: number;
    throttled: number;
  })[];
  storage: (ContainerName & { region: string; bytes: number; items: number })[];
}
