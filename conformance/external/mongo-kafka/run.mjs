// MongoDB's Kafka connector validates its settings, and mirrors a collection. The program passes records from
// its source task to its sink task, so it needs no broker. pom.xml pins the connector.
// Needs: Java.
import { runScenarios, suiteArguments } from '../../harness/client-suite.mjs';
import { buildSuite, javaCommand } from '../../harness/maven.mjs';
import { replicaSetVariables } from '../../harness/mongo-servers.mjs';

const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['validation', 'mirror', 'outage'] },
  single: { options: { write: 'single' }, scenarios: ['failover'] },
  workers: { options: { workers: 2 }, scenarios: ['mirror'] },
};

const options = suiteArguments(DEPLOYMENTS);
const java = javaCommand(buildSuite('mongo-kafka', options), 'Mirror');
await runScenarios(options, { commands: { kafka: java }, prepare: replicaSetVariables });
