import { greatCircleLatency } from '../account/index.ts';
import type { StartOptions } from '../config/index.ts';

/** The simulated one-way latency between two regions, in milliseconds. */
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
