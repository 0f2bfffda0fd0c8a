export const GATE_FILES = {
  inProcess: [],
  processes: ['test/e2e/recovery.', 'test/e2e/backup.', 'test/e2e/released-'],
  clients: ['suites/released-', 'suites/mongo/released-', 'suites/failover.'],
};
