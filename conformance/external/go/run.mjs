// The Go client of the NoSQL API. go.mod pins it, and Go downloads it at the first run.
// Needs: Go 1.27, and its module proxy.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  cacheFolder,
  firstProgram,
  runScenarios,
  runStep,
  suiteArguments,
} from '../../harness/client-suite.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';

const module = fileURLToPath(new URL('.', import.meta.url));
const options = suiteArguments();
const folder = cacheFolder('go');

requireToolchain('go');
runStep(module, 'go', 'mod', 'download');
if (options.install) process.exit();

const { source, printed } = firstProgram('go', 'os.Getenv("COSMOS_ENDPOINT")');
writeFileSync(join(folder, 'first.go'), source.replace('import (', 'import (\n"os"'));
runStep(module, 'go', 'build', '-o', join(folder, 'first'), join(folder, 'first.go'));
runStep(module, 'go', 'build', '-o', join(folder, 'scenarios'), '.');
await runScenarios(options, {
  commands: { go: [join(folder, 'scenarios')] },
  first: { command: [join(folder, 'first')], printed },
});
