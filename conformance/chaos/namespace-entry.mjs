import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';

/*
 * Loaded by the server before its own code, with `--import`: the process of a region begins in that region's
 * network namespace. `nsenter` becomes what it starts, so signals reach the region itself.
 */

const namespaces = JSON.parse(process.env.CHAOS_NAMESPACES_BY_REGION);
const { spawn } = childProcess;

childProcess.spawn = (command, args, options) => {
  const place = args.indexOf('region-process');
  if (place < 0) return spawn(command, args, options);
  return spawn('nsenter', [`--net=${namespaces[args[place + 1]]}`, command, ...args], options);
};
syncBuiltinESMExports();
