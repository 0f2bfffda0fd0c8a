// The .NET clients of the NoSQL, MongoDB and Table APIs, and the first program of docs/start/clients.md.
// `--short` leaves out the tests that start servers of their own; `--filter TEXT` selects tests by name.
// Needs: The .NET SDK 10, and NuGet.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { start } from '../../../dist/cli/library.js';
import { buildProject, hasDotnet, NO_DOTNET } from '../../harness/dotnet.mjs';
import { notRun } from '../../harness/requirements.mjs';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const ARTIFACTS = pathOf('../../../node_modules/.cache/dotnet');
const ASSEMBLY = join(ARTIFACTS, 'bin/Conformance/debug/Conformance.dll');

const { values } = parseArgs({ options: { short: { type: 'boolean' }, filter: { type: 'string' } } });
if (!hasDotnet()) notRun(NO_DOTNET);

const page = readFileSync(pathOf('../../../docs/start/clients.md'), 'utf8');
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
  buildProject(pathOf('Conformance.csproj'), ARTIFACTS);
}

/** The step that docs/start/clients.md describes. */
async function trustCertificate() {
  const response = await fetch(new URL('_explorer/emulator.pem', server.endpoint));
  process.env.SSL_CERT_FILE = join(ARTIFACTS, 'ca.pem');
  writeFileSync(process.env.SSL_CERT_FILE, await response.text());
}

async function runFirstProgram() {
  const child = spawn('dotnet', [ASSEMBLY, server.endpoint], { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  assert.deepEqual({ code, output: output.trim() }, { code: 0, output: printed });
  console.log(`The first program of docs/start/clients.md printed "${printed}"`);
}

async function runTests() {
  const env = {
    ...process.env,
    CONFORMANCE_SERVER: JSON.stringify(server),
    CONFORMANCE_NODE: process.execPath,
    CONFORMANCE_MAIN: pathOf('../../../dist/cli/main.js'),
  };
  const filters = [values.short && 'Form!=Long', values.filter && `DisplayName~${values.filter}`];
  const filter = filters.filter(Boolean).join('&');
  const command = ['test', ASSEMBLY, '--logger', 'console;verbosity=normal'];
  if (filter !== '') command.push('--filter', filter);
  command.push('--', 'RunConfiguration.TreatNoTestsAsError=true');
  const [code] = await once(spawn('dotnet', command, { env, stdio: 'inherit' }), 'exit');
  return code ?? 1;
}
