import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, test, vi } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';

const { V8_FLAGS, restartWithFlags } = createRequire(LAUNCH)('./server-launcher.cjs');
const own = ownServers();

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

async function start(entry) {
  const server = new ServerProcess(['--port', '0', '--data', `${own.data}/data`], {}, entry);
  own.running.push(server);
  await server.firstLine();
  return server;
}

const hasFlags = (pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(V8_FLAGS.join('\0'));
const onLinux = test.runIf(process.platform === 'linux');

onLinux.each(['installed', 'direct'])(
  'the %s command is one process, which has the flags where Node.js has execve',
  async (how) => {
    const link = `${own.data}/orrery`;
    symlinkSync(LAUNCH, link);
    const server = await start(how === 'direct' ? LAUNCH : link);
    expect(server.children()).toEqual([]);
    expect(hasFlags(server.pid)).toBe('execve' in process);
    expect(await server.stop()).toMatchObject({ code: 0 });
  },
);

onLinux('the parent that Windows needs gives its server the flags, and stops it', async () => {
  const [entry, launcher] = [
    `${own.data}/parent.cjs`,
    createRequire(LAUNCH).resolve('./server-launcher.cjs'),
  ];
  writeFileSync(entry, `require(${JSON.stringify(launcher)}).supervise(process.argv.slice(2));`);
  const server = await start(entry);
  expect(server.children().map(hasFlags)).toEqual([true]);
  expect(await server.stop()).toMatchObject({ code: 0 });
});

const returnsBuffers = (pid) =>
  readFileSync(`/proc/${pid}/environ`, 'utf8').includes('MALLOC_MMAP_THRESHOLD_=');

onLinux.each([
  { flags: ['--regions', 'A', '--memory', '512MB'], env: {}, expected: [true] },
  { flags: ['--regions', 'A'], env: { ORRERY_MEMORY: '512MB' }, expected: [true] },
  { flags: ['--regions', 'A', '--memory=4GB'], env: {}, expected: [false] },
  { flags: ['--regions', 'A', '--memory=1GB', '--isolation=process'], env: {}, expected: [false, true] },
])(
  'only a process with a small budget returns freed buffers: $flags $env',
  async ({ flags, env, expected }) => {
    const server = new ServerProcess(['--port', '0', '--data', `${own.data}/data`, ...flags], env);
    own.running.push(server);
    await server.firstLine();
    expect([server.pid, ...server.children()].map(returnsBuffers)).toEqual(expected);
    expect(await server.stop()).toMatchObject({ code: 0 });
  },
);
