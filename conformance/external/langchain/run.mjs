// LangChain's stores for the NoSQL API, vCore and Atlas, LangGraph's store and checkpoint suite, and
// examples/retrieval, with a real embedding model.
// Needs: PyPI with Python 3.14, and a model from Hugging Face.
import { fileURLToPath } from 'node:url';
import { runScenarios, runStep, suiteArguments } from '../../harness/client-suite.mjs';
import { installRequirements } from '../../harness/python.mjs';

const STORES = ['nosql', 'cache', 'history', 'graph_store', 'checkpoints', 'vcore', 'atlas'];
const DEPLOYMENTS = {
  default: { options: {}, scenarios: [...STORES, 'example'] },
  workers: { options: { workers: 2 }, scenarios: ['nosql', 'vcore', 'atlas'] },
};

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const example = pathOf('../../../examples/retrieval');
const options = suiteArguments(DEPLOYMENTS);
const python = installRequirements('langchain', new URL('requirements.txt', import.meta.url));
Object.assign(process.env, {
  HF_HUB_DISABLE_TELEMETRY: '1',
  LANGSMITH_TRACING: 'false',
  ORT_DISABLE_TELEMETRY: '1',
  PYTHONDONTWRITEBYTECODE: '1',
  PYTHONPATH: example,
});
// Downloads the model, unless it is cached.
runStep(example, python, '-c', 'import mini_lm; mini_lm.MiniLM()');
if (options.install) process.exit();
await runScenarios(options, {
  commands: { langchain: [python, pathOf('scenarios.py')] },
  env: { HF_HUB_OFFLINE: '1' },
  prepare: ({ apis }) => ({ MONGO_URI: apis.mongo }),
});
