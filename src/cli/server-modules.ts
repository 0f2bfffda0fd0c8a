/** What `orrery start` loads. Loading a module's whole index.ts would also load what only a cluster uses. */
export { createLogger, openTelemetry } from '../deployment/index.ts';
export { limitMemory, openEmulatorServices, startServer } from '../server/index.ts';
