// Feeds pages of `/metrics` to `promtool test rules`, to see which of the shipped rules fire on them.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

const MINUTES = 20;

const samplesOf = (page) =>
  new Map(
    [...page.matchAll(/^(orrery_\w+\{.*\}) (\S+)$/gm)].map(([, series, value]) => [series, Number(value)]),
  );

/**
 * Throws unless exactly the rules `names` fire after twenty minutes of scrapes. Each scrape finds the gauges of `page`,
 * and counters that grow each minute by as much as they have since the page `before`.
 */
export function assertFiring(ruleFile, names, page, before = page) {
  const earlier = samplesOf(before);
  const input_series = [...samplesOf(page)]
    .filter(([, value]) => Number.isFinite(value))
    .map(([series, value]) => {
      const step = /_total\{/.test(series) ? value - (earlier.get(series) ?? 0) : 0;
      return { series: series.replace('{}', ''), values: `${value}+${step}x${MINUTES}` };
    });
  const firing = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${MINUTES}m`,
    exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
  const tests = [{ interval: '1m', input_series, promql_expr_test: [firing] }];
  const folder = mkdtempSync(`${tmpdir()}/orrery-promtool-`);
  try {
    writeFileSync(`${folder}/test.yml`, JSON.stringify({ rule_files: [ruleFile], tests }));
    execFileSync('promtool', ['test', 'rules', `${folder}/test.yml`], {
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}
