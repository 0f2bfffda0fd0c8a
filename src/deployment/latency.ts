import { greatCircleLatency } from '../account/index.ts';
import type { StartOptions } from '../config/index.ts';

/** One-way milliseconds between two regions, as the server was asked to simulate them. */
export function latencyOf(latency: StartOptions['latency']): (from: string, to: string) => number {
  switch (latency.kind) {
    case 'none':
      return () => 0;
    case 'fixed':
      return (from, to) => (from === to ? 0 : latency.ms);
    case 'real':
      return greatCircleLatency;
  }
}
