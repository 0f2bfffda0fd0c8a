// The tables of the parts that have no peer in the same run.

import { LOAD_HEAD, loadRow, number, printTable, printTargets } from '../lib/report.mjs';
import { targets } from '../lib/targets.mjs';
import { QUERY_HEAD, queryRows } from './queries.mjs';

export function printTables(results) {
  const { machine } = results;
  console.log(`Node.js ${machine.node}, ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB`);
  printLoads(results);
  printCreates(results);
  printQueries(results);
  printRest(results);
  printTurns(results);
  printTargets(targets(results));
}

function printLoads(results) {
  const rows = [];
  const add = (name, figures) => figures !== undefined && rows.push(loadRow(name, figures));
  add('bare GET', results.bare?.get);
  add('bare POST', results.bare?.post);
  for (const [name, figures] of [
    ['Orrery, 1 region', results.orrery1],
    ['Orrery, 3 regions', results.orrery3],
    ['peer (in memory)', results.peer],
  ]) {
    for (const scenario of ['read', 'upsert', 'create']) add(`${name}: ${scenario}`, figures?.[scenario]);
  }
  for (const [name, figures] of [
    ['Orrery, 50 of 1,000', results.filter1000],
    ['Orrery, 50 of 50,000', results.filter50000],
    ['peer, 50 of 1,000', results.peerFilter1000],
    ['peer, 50 of 50,000', results.peerFilter50000],
  ]) {
    add(`${name}: filter`, figures?.query);
    add(`${name}: filter, one caller`, figures?.alone);
  }
  for (const [name, figures] of [
    ['10,000 items', results.indexes10000],
    ['1,000,000 items', results.indexesMillion],
  ]) {
    add(`${name}: count of a tenth, one caller`, figures?.countTenth);
    add(`${name}: count of half, one caller`, figures?.countHalf);
    add(`${name}: first 100 by name, one caller`, figures?.top100);
  }
  add('a million creates', results.million?.load);
  add('reads after that', results.million?.read);
  if (rows.length > 0) printTable('Load', LOAD_HEAD, rows);
}

function printCreates({ creates }) {
  if (creates === undefined) return;
  const rows = [
    ['bare POST', creates.barePerSecond],
    ['bare POST, synced', creates.syncedPerSecond],
    ['Orrery, 1 region: create', creates.perSecond],
  ].map(([name, perSecond]) => [name, number(perSecond, 0), number(perSecond / creates.barePerSecond)]);
  printTable('In turns', ['', 'ops/s', 'x bare'], rows);
}

function printQueries(results) {
  const rows = [];
  for (const [name, figures] of [
    ['Orrery', results.queries2000],
    ['peer', results.peerQueries2000],
    ['Orrery', results.queries50000],
    ['peer', results.peerQueries50000],
    ['Orrery', results.vectorQueries],
    ['bare loop', results.bareVectorQueries],
    ['Orrery', results.queriesMillion],
    ['peer', results.peerQueriesMillion],
  ]) {
    if (figures !== undefined) rows.push(...queryRows(name, figures, results.bare?.get.cpuUs));
  }
  if (rows.length > 0) printTable('Queries, one caller', QUERY_HEAD, rows);
}

function printRest(results) {
  const { disk, bookkeeping, visibility, containers, start, million, vectors } = results;
  const rows = [];
  const add = (name, value, unit) => rows.push([name, `${value} ${unit}`]);
  if (disk !== undefined) {
    add('disk: fdatasync of 1 KB, p50 / p99', `${number(disk.syncP50Ms)} / ${number(disk.syncP99Ms)}`, 'ms');
    add('disk: group commit of 32 waiters', number(disk.ceilingPerSecond, 0), 'writes/s');
  }
  for (const [name, figures] of [
    ['bare', results.bare],
    ['Orrery, 1 region', results.orrery1],
    ['Orrery, 3 regions', results.orrery3],
    ['peer', results.peer],
    ['Orrery, 50,000 items', results.filter50000],
    ['peer, 50,000 items', results.peerFilter50000],
    ['a million items', million],
    ['Orrery, queries', results.queries50000],
    ['peer, queries', results.peerQueries50000],
    ['Orrery, vector queries', results.vectorQueries],
    ['Orrery, queries of a million items', results.queriesMillion],
    ['peer, queries of a million items', results.peerQueriesMillion],
  ]) {
    if (figures === undefined) continue;
    add(
      `memory after the load, peak / private: ${name}`,
      `${number(figures.peakMb, 0)} / ${number(figures.privateMb, 0)}`,
      'MB',
    );
  }
  if (bookkeeping !== undefined) {
    const { throughputRatio, cpuRatio, linkedCpuRatio } = bookkeeping;
    add(
      'several write regions against one, cut off: throughput / CPU of an upsert',
      `${number(throughputRatio)} / ${number(cpuRatio)}`,
      'x',
    );
    add('the same with the links up: CPU of an upsert', number(linkedCpuRatio), 'x');
  }
  if (visibility !== undefined) {
    add(
      'a write visible in another region, p50 / p99',
      `${number(visibility.p50Ms)} / ${number(visibility.p99Ms)}`,
      'ms',
    );
  }
  if (containers !== undefined) {
    add(
      'making a container, median / p99',
      `${number(containers.creationMedianMs)} / ${number(containers.creationP99Ms)}`,
      'ms',
    );
    add(`${containers.containers} empty containers: memory grown`, number(containers.grownMb, 1), 'MB');
    add(
      `${containers.containers} empty containers: first answer after`,
      number(containers.restartSeconds),
      's',
    );
  }
  if (start !== undefined) {
    const { bareSeconds, orreryOneSeconds, orreryThreeSeconds, peerSeconds } = start;
    const times = [bareSeconds, orreryOneSeconds, orreryThreeSeconds, peerSeconds]
      .map((one) => number(one))
      .join(' / ');
    add('first answer: bare / 1 region / 3 regions / peer', times, 's');
  }
  if (vectors !== undefined) {
    const { recall, fewerComparisons, exactMs, graphMs, buildSeconds, megabytes } = vectors;
    add('vectors: recall / fewer comparisons', `${number(recall)} / ${number(fewerComparisons, 0)}`, 'x');
    add('vectors: a search by graph / of all', `${number(graphMs)} / ${number(exactMs)}`, 'ms');
    add('vectors: building / memory', `${number(buildSeconds, 0)} s / ${number(megabytes, 0)}`, 'MB');
  }
  rows.push(...rowsOfQuerying(results));
  if (million !== undefined) {
    const times = `${number(million.restartSeconds)} / ${number(million.restartAfterKillSeconds)}`;
    add('a million items: first answer after a stop / kill -9', times, 's');
  }
  if (rows.length > 0) printTable('Other figures', ['', ''], rows);
}

/** What is measured of queries without a server. */
function rowsOfQuerying({ plans = {}, members = {} }) {
  const planned = Object.entries(plans).map(([name, figures]) => {
    const { uncachedUs, cachedUs, newStringUs, newValuesUs } = figures;
    const times = [uncachedUs, cachedUs, newStringUs, newValuesUs].map((us) => number(us));
    return [`plan, new text / same string / new string / new values: ${name}`, `${times.join(' / ')} us`];
  });
  const read = Object.entries(members).map(([name, { wholeUs, scalarUs, membersUs }]) => [
    `parsing / scalar search / SIMD search of ${name}`,
    `${number(wholeUs)} / ${number(scalarUs)} / ${number(membersUs)} us`,
  ]);
  return [...planned, ...read];
}

function printTurns({ turns }) {
  if (turns === undefined) return;
  const rows = Object.entries(turns).map(([name, { firstMs, nextMs = firstMs, mostMs }]) => [
    name,
    `${number(firstMs, 1)} / ${number(nextMs, 1)} / ${number(mostMs, 1)} ms`,
  ]);
  printTable('Longest turn of the event loop during a query, first run / next / most', ['', ''], rows);
}
