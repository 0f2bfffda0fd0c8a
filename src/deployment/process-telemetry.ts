import type { Logger } from '../base/index.ts';
import { type Environment, readTelemetryOptions } from '../config/index.ts';
import { startTelemetry, type Telemetry } from '../monitor/index.ts';
import { createNodeRuntime } from '../runtime/index.ts';

/**
 * Starts this process's OTLP export. Without an endpoint it loads nothing, and returns undefined. A child
 * process leaves the warnings about variables to its parent.
 */
export async function openTelemetry(
  env: Environment,
  logger: Logger,
  { isChild = false } = {},
): Promise<Telemetry | undefined> {
  const options = readTelemetryOptions(env);
  if (!isChild) for (const warning of options.warnings) logger.warn(warning);
  if (options.traces === undefined && options.metrics === undefined) return undefined;
  return startTelemetry(options, { runtime: createNodeRuntime(), logger });
}
