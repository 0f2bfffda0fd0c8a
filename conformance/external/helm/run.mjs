// Lints and renders the chart, without Kubernetes.
// Needs: `helm`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { readOptions } from '../../../dist/config/index.js';
import { tenantPorts } from '../../../dist/server/index.js';
import { requireProgram } from '../../harness/requirements.mjs';

requireProgram('helm', 'conda-forge has it in the package kubernetes-helm');

const CHART = fileURLToPath(new URL('../../../deploy/helm/orrery', import.meta.url));
const helm = (args, input) => execFileSync('helm', args, { input, encoding: 'utf8', stdio: 'pipe' });
const render = (values = '', ...flags) => helm(['template', 'us', CHART, '--values=-', ...flags], values);

test('the chart passes the linter', () => {
  assert.match(helm(['lint', '--strict', CHART]), /0 chart\(s\) failed/);
});

test('a rollout waits for a warm node, and only a dead one is restarted', () => {
  assert.match(render(), /readinessProbe:\s+httpGet: \{ path: \/warm,/);
  assert.match(
    render(),
    /livenessProbe:\s+httpGet: \{ path: \/alive,[^#]*terminationGracePeriodSeconds: 1\n/,
  );
  assert.match(render(), /startupProbe:\s+httpGet: \{ path: \/alive,/);
});

test('nodes require TLS unless the values say otherwise', () => {
  assert.match(render(), /- --require-tls\n/);
  assert.deepEqual(render('requireTls: false').match(/\S*require-tls/g), ['--no-require-tls']);
});

test('a node drains before it gets SIGTERM, and keeps its minute to stop', () => {
  const rendered = render('drainSeconds: 25');
  assert.match(rendered, /preStop:\s+exec: \{ command: \[sleep, "25"\] \}/);
  assert.match(rendered, /terminationGracePeriodSeconds: 85\n/);
});

test('a tag must be a string in a values file', () => {
  for (const tag of ['20261228', '1.10'])
    assert.throws(() => render(`image: { tag: ${tag} }`), /image\.tag must be a string/);
  assert.match(render('image: { tag: "20261228" }'), /image: "orrery:20261228"/);
  assert.match(render('', '--set=image.tag=20261228'), /image: "orrery:20261228"/);
});

test('other numbers keep their digits', () => {
  const rendered = render(`
secretName: 20261228
extraArgs: [--checkpoint-bytes, 67108864, 0.5]
storage: { size: 107374182400, className: 20261229 }`);
  assert.doesNotMatch(rendered, /\de\+\d/);
  for (const number of ['20261228', '67108864', '0.5', '107374182400', '20261229'])
    assert.ok(rendered.includes(`"${number}"`), number);
});

test('the service has the ports on which nodes serve further accounts', () => {
  const { options } = readOptions([], {});
  const expected = [0, 1].flatMap((slot) => {
    const { port, apis } = tenantPorts({ slot }, options);
    const all = [{ api: 'sql', port }, ...apis, { api: 'cassandra-global', port: port + 14 }];
    return all.map((one) => `name: ${one.api}-${slot + 1}, port: ${one.port}`);
  });
  const portsOf = (count) =>
    render(`service: { furtherAccounts: ${count} }`).match(/name: [\w-]+-\d+, port: \d+/g);
  assert.deepEqual(portsOf(2).sort(), expected.sort());
  assert.equal(portsOf(0), null);
});

test('the service has the port of a URL without one, and can keep the addresses of clients', () => {
  assert.match(render(), /name: sql-public, port: 443, targetPort: 8081/);
  assert.doesNotMatch(render('service: { sqlPort: 8081 }'), /sql-public|externalTrafficPolicy/);
  assert.match(render('service: { externalTrafficPolicy: Local }'), /externalTrafficPolicy: Local\n/);
});

test('pods suit a restricted namespace, and can be placed', () => {
  const rendered = render('{ imagePullSecrets: [{ name: hub }], tolerations: [{ key: db }] }');
  for (const part of [
    ...['seccompProfile: { type: RuntimeDefault }', 'readOnlyRootFilesystem: true', 'mountPath: /tmp'],
    ...['imagePullSecrets: [{"name":"hub"}]', 'tolerations: [{"key":"db"}]', 'topology.kubernetes.io/zone'],
  ])
    assert.ok(rendered.includes(part), part);
});

test('a node takes its zone from the label of its pod', () => {
  const source = /name: ORRERY_ZONE\s+valueFrom:\s+fieldRef: \{ fieldPath: "(.*)" \}/.exec(render());
  assert.equal(source?.[1], "metadata.labels['topology.kubernetes.io/zone']");
});

test('each kind of object storage gets its own variables', () => {
  const variables = (more) => render(`objects: { secretName: s, ${more} }`).match(/(?<=name: )A[WZ]\w+/g);
  assert.deepEqual(variables('url: "azblob://box"'), ['AZURE_STORAGE_CONNECTION_STRING']);
  assert.equal(variables('url: "s3://box", endpoint: e, region: r').length, 4);
});

test('metrics get a service of their own, which no load balancer exposes', () => {
  assert.doesNotMatch(render(), /metrics|management/);
  const rendered = render(
    '{ metrics: { enabled: true, annotations: { a: 1 } }, service: { type: LoadBalancer } }',
  );
  assert.match(rendered, /--management-host=0.0.0.0\s+- --management-port=8090/);
  const services = rendered.split('\n---').filter((part) => part.includes(' port: 8090'));
  assert.equal(services.length, 1);
  assert.match(services[0], /name: us-metrics.*"a": "1"/s);
  assert.doesNotMatch(services[0], /LoadBalancer/);
});

test('pods take variables, annotations, volumes, and a service account in place of keys', () => {
  const objects = 'objects: { url: "s3://box", endpoint: e, region: r }';
  assert.throws(() => render(objects), /needs objects.secretName/);
  const rendered = render(`${objects}
serviceAccountName: db
podAnnotations: { port: 8090 }
podLabels: { use: true }
extraEnv: [{ name: OTEL_SERVICE_NAME, value: db }]
extraEnvFrom: [{ secretRef: { name: s } }]
extraVolumes: [{ name: token, emptyDir: {} }]
extraVolumeMounts: [{ name: token, mountPath: /token }]`);
  for (const part of [
    ...['serviceAccountName: "db"', '"port": "8090"', '"use": "true"', '- {"name":"OTEL_SERVICE_NAME"'],
    ...['envFrom: [{"secretRef"', '- {"emptyDir":{},"name":"token"}', '- {"mountPath":"/token"'],
  ])
    assert.ok(rendered.includes(part), part);
  assert.doesNotMatch(rendered, /AWS_ACCESS_KEY_ID/);
});

test('pods can spread over machines alone', () => {
  const keys = render('topologyKeys: [kubernetes.io/hostname]').match(/(?<=topologyKey: ).*/g);
  assert.deepEqual(keys, ['kubernetes.io/hostname']);
});
