import type { Logger } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Telemetry, TelemetrySettings } from './telemetry.ts';

let active: Telemetry | undefined;

/** Like the variables that configure it, the exporter belongs to the process and serves all its accounts. */
export function activeTelemetry(): Telemetry | undefined {
  return active;
}

/** Call it once, before the process opens an account. */
export async function startTelemetry(
  settings: TelemetrySettings,
  context: { readonly runtime: Runtime; readonly logger: Logger },
): Promise<Telemetry> {
  const { openOtlp } = await import('./otlp.ts');
  active = await openOtlp(settings, context);
  return active;
}
