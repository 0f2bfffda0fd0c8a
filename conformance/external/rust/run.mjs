// The Rust client of the NoSQL API, with its default features. Cargo.lock pins it. The first build takes
// several minutes.
// Needs: Rust 1.100, a C compiler, and crates.io.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  cacheFolder,
  firstProgram,
  runScenarios,
  runStep,
  suiteArguments,
} from '../../harness/client-suite.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';

const options = suiteArguments();
const folder = cacheFolder('rust');
const target = process.env.CARGO_TARGET_DIR ?? join(folder, 'target');

requireToolchain('cargo');
for (const name of ['Cargo.toml', 'Cargo.lock', 'src'])
  cpSync(new URL(name, import.meta.url), join(folder, name), { recursive: true });
runStep(folder, 'cargo', 'fetch', '--locked');
if (options.install) process.exit();

const { source, printed } = firstProgram('rust', 'std::env::var("COSMOS_ENDPOINT")?');
mkdirSync(join(folder, 'src/bin'), { recursive: true });
writeFileSync(join(folder, 'src/bin/first.rs'), source);
runStep(folder, 'cargo', 'build', '--frozen', '--target-dir', target);
await runScenarios(options, {
  commands: { rust: [join(target, 'debug/conformance')] },
  first: { command: [join(target, 'debug/first')], printed },
  // Otherwise the client asks a cloud's metadata address which machine it runs on.
  env: { COSMOS_DISABLE_IMDS: '1' },
  // The client reads the account at most every 5 s, and retries a write for only as long.
  failoverPauseMs: 5_000,
});
