/** The step of action.yml that starts the server, with the variables that GitHub's runner sets. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { SqlClient } from './kit/sql-client.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const action = readFileSync(`${ROOT}/action.yml`, 'utf8');
const temp = mkdtempSync(`${tmpdir()}/orrery-action-`);
afterAll(() => rmSync(temp, { recursive: true, force: true, maxRetries: 5 }));

function runStep(FLAGS: string) {
  const runner = { GITHUB_ACTION_PATH: ROOT, RUNNER_TEMP: temp, GITHUB_OUTPUT: `${temp}/outputs` };
  const options = { cwd: temp, env: { ...process.env, ...runner, FLAGS }, encoding: 'utf8' };
  return spawnSync('bash', ['-c', /run: (node .*)/.exec(action)[1]], options);
}

test('the server outlives the step, which sets every output of the action', async () => {
  const { status, stdout } = runStep('--port 0 --regions "West US,Japan East"\n--strict');
  expect(status).toBe(0);
  onTestFinished(() => void process.kill(Number(/process (\d+)/.exec(stdout)[1]), 'SIGKILL'));
  const lines = readFileSync(`${temp}/outputs`, 'utf8').matchAll(/^(.+?)=(.+)$/gm);
  const outputs = Object.fromEntries([...lines].map(([, name, value]) => [name, value]));
  expect(Object.keys(outputs).sort()).toEqual(action.match(/(?<=steps\.server\.outputs\.)\S+/g).sort());
  expect(outputs['connection-string']).toBe(
    `AccountEndpoint=${outputs.endpoint};AccountKey=${WELL_KNOWN_KEY};`,
  );
  expect((await new SqlClient(outputs.endpoint).ask('GET', '/')).text).toContain('Japan East');
});

test('a bad flag fails the step with its reason, and no shell expands it', () => {
  expect(runStep('--port $(id)')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("not '$(id)'"),
  });
});
