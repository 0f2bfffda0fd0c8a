/** The composition root of `orrery start`: listeners, sign-in and tenants around a deployment. */

export { openEmulatorServices } from './emulator-services.ts';
export { REGION_PORT_STEP } from './listeners/api-endpoints.ts';
export { watchCertificate } from './listeners/certificate-watch.ts';
export { loadOwnCertificate, readText, watchServerCertificate } from './listeners/certificates.ts';
export { type ApiConnections, apiConnections } from './listeners/connection-strings.ts';
export { withProbes } from './listeners/emulator-front.ts';
export type { RunningServer } from './running-server.ts';
export { type ControlPlane, type ControlPlaneOptions, openControlPlane } from './service/control-plane.ts';
export { refuseUnlessReader } from './service/management-gate.ts';
export type { Service } from './service/service.ts';
export { ServiceFiles } from './service/service-files.ts';
export type { ServiceStore } from './service/service-store.ts';
export { OWNER } from './service/sign-in.ts';
export { tenantKey, tenantLogger, tenantPorts } from './service/tenants.ts';
export { type ServerConsole, startServer } from './start-server.ts';
export { ACCOUNT_ID, checkNewRegions, checkSameAccount, newAccount } from './stored-account.ts';
export type { SupervisedRegions, SupervisedRegionsOptions } from './supervised-regions.ts';
