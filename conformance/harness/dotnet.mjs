import { spawnSync } from 'node:child_process';

/** Without these, the SDK sends telemetry and the Cosmos client asks a cloud's metadata address. */
const QUIET = {
  COSMOS_DISABLE_IMDS_ACCESS: 'true',
  DOTNET_CLI_TELEMETRY_OPTOUT: '1',
  DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE: '1',
  DOTNET_NOLOGO: '1',
  NUGET_CERT_REVOCATION_MODE: 'offline',
  TESTINGPLATFORM_TELEMETRY_OPTOUT: '1',
};

export const NO_DOTNET = 'The .NET SDK 10 is missing: install it, and put `dotnet` on PATH';

/** Checks for the SDK, and keeps it and its programs from calling out. */
export function hasDotnet() {
  Object.assign(process.env, QUIET);
  return /^10\./m.test(spawnSync('dotnet', ['--list-sdks'], { encoding: 'utf8' }).stdout ?? '');
}

/** Builds with the locked packages, and leaves no build server running. */
export function buildProject(project, artifacts) {
  const flags = ['-p:RestoreLockedMode=true', '-p:UseSharedCompilation=false', '-nodeReuse:false'];
  const command = ['build', project, '--artifacts-path', artifacts, ...flags];
  if (spawnSync('dotnet', command, { stdio: 'inherit' }).status !== 0) process.exit(1);
}
