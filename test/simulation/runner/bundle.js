// The first half of `npm run sim`: two programs, each in one file without comments. The worker is all that
// plays and judges a seed, so its hash tells whether two runs tried the same; the other one sums up.
import { build } from 'rolldown';

const bundle = (name) =>
  build({
    input: `test/simulation/runner/${name}.ts`,
    platform: 'node',
    external: /^[^./]/,
    output: {
      file: `node_modules/.cache/orrery-simulation/${name}.mjs`,
      codeSplitting: false,
      sourcemap: true,
      comments: false,
    },
  });

await Promise.all(['main', 'worker'].map(bundle));
