import { readFileSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, test, vi } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';

const { V8_FLAGS, restartWithFlags } = createRequire(LAUNCH)('./server-launcher.cjs');
const read = (path) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
const own = ownServers();

test('the npm scripts, the image and the systemd unit have the flags of the launcher', () => {
  const { scripts } = JSON.parse(read('package.json'));
  for (const script of [scripts.start, scripts.orrery]) expect(script).toContain(V8_FLAGS.join(' '));
  const allowed = V8_FLAGS.filter((flag) => process.allowedNodeEnvironmentFlags.has(flag));
  for (const path of ['Dockerfile', 'deploy/systemd/orrery-node.service'])
    expect(read(path)).toContain(allowed.join(' '));
});

test('a process restarts once, with the flags that its caller has not set', () => {
  const execve = vi.fn();
  const env = { NODE_OPTIONS: '--max_semi_space_size=8' };
  const self = { execve, env, execPath: 'n', execArgv: ['--v8-pool-size=4'], argv: ['n', 'orrery', 'node'] };
  restartWithFlags(self);
  restartWithFlags({ ...self, execArgv: V8_FLAGS });
  restartWithFlags({ ...self, send() {} });
  const argv = ['n', '--initial-old-space-size=128', '--v8-pool-size=4', 'orrery', 'node'];
  expect(execve.mock.calls).toEqual([['n', argv, env]]);
});

test.runIf(process.platform === 'linux').each(['installed', ...(process.execve ? ['direct'] : [])])(
  'the %s command runs its server with the flags',
  async (how) => {
    const link = `${own.data}/orrery`;
    symlinkSync(LAUNCH, link);
    const flags = ['--port', '0', '--data', `${own.data}/data`];
    const server = new ServerProcess(flags, {}, how === 'direct' ? LAUNCH : link);
    own.running.push(server);
    await server.firstLine();
    const pid = how === 'direct' ? server.pid : server.children()[0];
    expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).toContain(V8_FLAGS.join('\0'));
    expect(await server.stop()).toMatchObject({ code: 0 });
  },
);
