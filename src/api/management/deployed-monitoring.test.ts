import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { finish } from '../../base/index.ts';
import { metricFamilies } from './metrics-text.ts';

function* stepsOf(value) {
  yield;
  return value;
}

const monitor = {
  state: { regions: [] },
  history: { last: () => ({}), querySteps: () => stepsOf([]) },
  requests: {},
  backups: {},
  decided: { list: () => [] },
  alerts: { rules: [] },
};
const exported = finish(metricFamilies([], [], { monitor })).flatMap(({ name, type }) =>
  type === 'histogram' ? ['bucket', 'sum', 'count'].map((suffix) => `${name}_${suffix}`) : name,
);

test.each(['grafana-dashboard.json', 'prometheus-rules.yml'])('each metric that %s names exists', (file) => {
  const text = readFileSync(new URL(`../../../deploy/monitoring/${file}`, import.meta.url), 'utf8');
  const named = text.match(/\borrery_\w+/g);
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((name) => !exported.includes(name))).toEqual([]);
});
