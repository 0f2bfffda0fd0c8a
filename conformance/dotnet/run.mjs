// Runs the first program of docs/clients.md and the tests of this folder against a fresh server.
// `--short` leaves out the tests that start servers of their own; `--filter TEXT` selects tests by name.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { start } from '../../dist/cli/library.js';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const ARTIFACTS = pathOf('../../node_modules/.cache/dotnet');
const ASSEMBLY = join(ARTIFACTS, 'bin/Conformance/debug/Conformance.dll');
/** Without these, the SDK sends telemetry and the Cosmos client asks a cloud's metadata address. */
const QUIET = {
  COSMOS_DISABLE_IMDS_ACCESS: 'true',
  DOTNET_CLI_TELEMETRY_OPTOUT: '1',
  DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE: '1',
  DOTNET_NOLOGO: '1',
  NUGET_CERT_REVOCATION_MODE: 'offline',
  TESTINGPLATFORM_TELEMETRY_OPTOUT: '1',
};

const { values } = parseArgs({ options: { short: { type: 'boolean' }, filter: { type: 'string' } } });
Object.assign(process.env, QUIET);
const sdks = spawnSync('dotnet', ['--list-sdks'], { encoding: 'utf8' }).stdout ?? '';
if (!/^10\./m.test(sdks)) {
  process.stderr.write('The .NET SDK 10 is missing: install it, and put `dotnet` on PATH\n');
  process.exit(1);
}

const page = readFileSync(pathOf('../../docs/clients.md'), 'utf8');
const [, program, printed] = /```csharp\n(.*?)```.*?It prints `(.*?)`/s.exec(page);
build(program.replace('"http://127.0.0.1:8081"', 'args[0]'));
const server = await start();
try {
  await trustCertificate();
  await runFirstProgram();
  process.exitCode = await runTests();
} finally {
  await server.stop();
}

function build(firstProgram) {
  assert.match(firstProgram, /args\[0\]/, 'the first program must name the default endpoint');
  mkdirSync(ARTIFACTS, { recursive: true });
  writeFileSync(join(ARTIFACTS, 'FirstProgram.cs'), firstProgram);
  const flags = ['-p:RestoreLockedMode=true', '-p:UseSharedCompilation=false', '-nodeReuse:false'];
  const command = ['build', pathOf('Conformance.csproj'), '--artifacts-path', ARTIFACTS, ...flags];
  if (spawnSync('dotnet', command, { stdio: 'inherit' }).status !== 0) process.exit(1);
}

/** The step that docs/clients.md describes. */
async function trustCertificate() {
  const response = await fetch(new URL('_explorer/emulator.pem', server.endpoint));
  process.env.SSL_CERT_FILE = join(ARTIFACTS, 'ca.pem');
  writeFileSync(process.env.SSL_CERT_FILE, await response.text());
}

async function runFirstProgram() {
  const child = spawn('dotnet', [ASSEMBLY, server.endpoint], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  assert.deepEqual({ code, output: output.trim() }, { code: 0, output: printed });
  console.log(`The first program of docs/clients.md printed "${printed}"`);
}

async function runTests() {
  const env = {
    ...process.env,
    CONFORMANCE_SERVER: JSON.stringify(server),
    CONFORMANCE_NODE: process.execPath,
    CONFORMANCE_MAIN: pathOf('../../dist/cli/main.js'),
  };
  const filters = [values.short && 'Form!=Long', values.filter && `DisplayName~${values.filter}`];
  const filter = filters.filter(Boolean).join('&');
  const command = ['test', ASSEMBLY, '--logger', 'console;verbosity=normal'];
  if (filter !== '') command.push('--filter', filter);
  command.push('--', 'RunConfiguration.TreatNoTestsAsError=true');
  const [code] = await once(spawn('dotnet', command, { env, stdio: 'inherit' }), 'exit');
  return code ?? 1;
}
