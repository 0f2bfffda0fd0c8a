/** The composition root of `orrery start`: listeners, sign-in and tenants around a deployment. */

export { loadOwnCertificate, readText } from './listeners/certificates.ts';
export { type ApiConnections, apiConnections } from './listeners/connection-strings.ts';
export { readConsoleFile } from './listeners/console-files.ts';
export { withProbes } from './listeners/emulator-front.ts';
export type { RunningServer } from './running-server.ts';
export { type ServerConsole, startServer } from './start-server.ts';
export { ACCOUNT_ID, checkNewRegions, checkSameAccount, newAccount } from './stored-account.ts';
