#!/usr/bin/env node
/**
 * The real entry point. The stores' reads and syncs hold threads of the pool; with the four
 * that Node.js gives by default, three regions could leave the log's syncs waiting for one. The pool takes
 * its size when it is first used, which loading an ES module does: so this file is not one.
 */
process.env.UV_THREADPOOL_SIZE ??= '16';

// An installed command gets no V8 flags from `npm start`, and not every system takes flags in a shebang.
const isInstalled = __dirname.includes('node_modules') || !process.argv[1]?.endsWith('.cjs');
const wantsHelp = process.argv.includes('--help') || process.argv.includes('-h');
const isServer = process.argv[2] === 'start' || process.argv[2] === 'emulator';
if (isServer && !wantsHelp && (isInstalled || process.platform === 'win32')) {
  require('./server-launcher.cjs').supervise(process.argv.slice(2));
} else {
  if (isServer || process.argv[2] === 'node') require('./server-launcher.cjs').restartWithFlags(process);
  void import('./main.ts');
}
