// The first half of `npm run sim`: the simulator and what it runs of the product, in one file without comments.
// So the hash of that file tells whether two runs tried the same program.
import { build } from 'rolldown';

await build({
  input: 'test/simulation/main.ts',
  platform: 'node',
  external: /^[^./]/,
  output: {
    file: 'node_modules/.cache/orrery-simulation/main.mjs',
    codeSplitting: false,
    sourcemap: true,
    comments: false,
  },
});
