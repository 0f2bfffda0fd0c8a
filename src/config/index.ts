/**
 * Configuration: the option tables, parsed once. The only module that reads environment variables.
 *
 * A setting appears as a flag, a variable, a line of `--help` and a row of the manual, and these must not
 * drift apart. So each is one entry of a table, with its type, range, default and help, from which all four
 * derive. The parser reports all problems of a command line together.
 *
 * Read `option.ts` first, then `flags.ts` and `options.ts`.
 */

export { remoteClientsOf } from './access-options.ts';
export type { ApiPort } from './api-options.ts';
export { BACKUP_OPTIONS, RESTORE_OPTIONS, SALVAGE_OPTIONS } from './backup-options.ts';
export {
  type ClusterFlags,
  CREDENTIALS_OPTIONS,
  INIT_OPTIONS,
  NODE_OPTIONS,
  readClusterFlags,
  UP_OPTIONS,
} from './cluster-options.ts';
export { COMMANDS } from './commands.ts';
export {
  FAULT_OPTIONS,
  HOME_OPTIONS,
  MOVE_OPTIONS,
  RANGE_OPTIONS,
  REGION_OPTIONS,
  REPORT_OPTIONS,
  SHARDS_OPTIONS,
} from './control-options.ts';
export { COPY_OPTIONS, DATA_OPTIONS, EXPORT_OPTIONS, IMPORT_OPTIONS, QUERY_OPTIONS } from './data-options.ts';
export { type EmulatorOptions, readEmulatorOptions } from './emulator-options.ts';
export { environment, returnFreedBuffers, useUtc } from './environment.ts';
export { type Environment, readFlags } from './flags.ts';
export { helpFor } from './help.ts';
export { endpointUrl, MANAGEMENT_OFFSET, managementUrl } from './management-url.ts';
export { chooseMemoryBudget } from './memory-budget.ts';
export { misspelledVariables } from './misspelled-variables.ts';
export { isObjectUrl, objectVariablesOf, readObjectLocation } from './object-location.ts';
export { flagOf, type OptionTable, type Values } from './option.ts';
export { CLIENT_OPTIONS, EXPLAIN_OPTIONS, OPTIONS, WELL_KNOWN_KEY } from './options.ts';
export { type CertificateFiles, readMemory, readOptions, type StartOptions } from './start-options.ts';
export { readTelemetryOptions } from './telemetry-options.ts';
