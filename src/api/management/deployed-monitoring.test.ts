import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { metricFamilies } from './metrics-text.ts';

const monitor = {
  state: { regions: [] },
  history: { last: () => ({}), query: () => [] },
  backups: {},
  alerts: { rules: [] },
};
const exported = metricFamilies([], [], { monitor, hasStandardNames: true }).flatMap(({ name, type }) =>
  type === 'histogram' ? ['bucket', 'sum', 'count'].map((suffix) => `${name}_${suffix}`) : name,
);

test.each(['grafana-dashboard.json', 'prometheus-rules.yml'])('each metric that %s names exists', (file) => {
  const text = readFileSync(new URL(`../../../deploy/monitoring/${file}`, import.meta.url), 'utf8');
  const named = text.match(/\borrery_\w+/g);
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((name) => !exported.includes(name))).toEqual([]);
});
