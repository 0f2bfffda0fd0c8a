#!/usr/bin/env node
/**
 * The real entry point. The stores' reads and syncs hold threads of the pool; with the four
 * that Node.js gives by default, three regions could leave the log's syncs waiting for one. The pool takes
 * its size when it is first used, which loading an ES module does: so this file is not one.
 */
process.env.UV_THREADPOOL_SIZE ??= '16';

const wantsHelp = process.argv.includes('--help') || process.argv.includes('-h');
const isServer = process.argv[2] === 'start' || process.argv[2] === 'emulator';
// Windows has no `execve`, and its pool takes its size only from the environment that a process starts with.
if (isServer && !wantsHelp && process.platform === 'win32') {
  require('./server-launcher.cjs').supervise(process.argv.slice(2));
} else {
  if (isServer || process.argv[2] === 'node') require('./server-launcher.cjs').restartWithFlags(process);
  require('./code-cache.cjs').runBundle(require('node:path').join(__dirname, 'main.cjs'));
}
