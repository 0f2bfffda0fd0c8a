/**
 * The composition root of `orrery start`, and the control plane that clusters use too.
 *
 * The lower modules know nothing of ports, certificates or flags. This module opens a data directory, wires
 * an account's directory, regions and monitor together, and puts listeners in front of them. Clients need one
 * global endpoint that survives failovers and one endpoint for each region, for every API, while regions are
 * added and removed at run time.
 *
 * - `start-server.ts` opens the parts in order. `account-lifetime.ts` closes them in reverse, or stops the
 *   account when it can no longer guarantee durability.
 * - `listeners` has the global and regional ports, the TLS certificates and the health probes.
 * - `service` is the control plane behind the management port: sign-in, the audit log, and tenants. A tenant
 *   is a further account, with a deployment of its own in the same process.
 * - `stored-account.ts` checks the flags against the account that the data directory already holds.
 *
 * Regions run in this process, or in child processes under `--isolation process` and `--workers`. `cluster`
 * supervises those, but this module never imports it: `cli` passes in a `SupervisedRegions`.
 *
 * Read `start-server.ts` first, then `service/control-plane.ts`.
 */

export { openEmulatorServices } from './emulator-services.ts';
export { limitMemory } from './limit-memory.ts';
export { REGION_PORT_STEP } from './listeners/api-endpoints.ts';
export { watchCertificate } from './listeners/certificate-watch.ts';
export {
  clientRulesOf,
  loadOwnCertificate,
  readText,
  watchServerCertificate,
} from './listeners/certificates.ts';
export { type ApiConnections, apiConnections } from './listeners/connection-strings.ts';
export { withProbes } from './listeners/emulator-front.ts';
export { KEY_DOWNGRADE_REFUSAL } from './public-key-guard.ts';
export type { RunningServer } from './running-server.ts';
export { isLocalCaller } from './service/caller-checks.ts';
export { type ControlPlane, type ControlPlaneOptions, openControlPlane } from './service/control-plane.ts';
export { refusalOfCaller } from './service/management-gate.ts';
export type { Service } from './service/service.ts';
export { ServiceFiles } from './service/service-files.ts';
export type { ServiceStore } from './service/service-store.ts';
export { OWNER } from './service/sign-in.ts';
export { tenantKey, tenantLogger, tenantPorts } from './service/tenants.ts';
export { type ServerConsole, startServer } from './start-server.ts';
export { ACCOUNT_ID, checkNewRegions, checkSameAccount, newAccount } from './stored-account.ts';
export type { SupervisedRegions, SupervisedRegionsOptions } from './supervised-regions.ts';
