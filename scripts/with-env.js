// `node scripts/with-env.js NAME=VALUE... npm|vitest ARGUMENTS` sets variables in any shell, cmd.exe included.
import { once } from 'node:events';
import { spawnStage } from './test-stage.js';

const words = process.argv.slice(2);
const count = words.findIndex((word) => !word.includes('='));
const env = Object.fromEntries(words.slice(0, count).map((word) => word.split(/=(.*)/s)));
const [code] = await once(spawnStage({ argv: words.slice(count), env }, 'inherit'), 'exit');
process.exitCode = code ?? 1;
