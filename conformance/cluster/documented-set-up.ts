/** The blocks of docs/operating/cluster.md that set up two regions, and the machines that they name. */
import { readFileSync } from 'node:fs';
import { Machines, machinesOf } from './machines.ts';

const PAGE = readFileSync(new URL('../../docs/operating/cluster.md', import.meta.url), 'utf8');

export const sectionOf = (title: string) =>
  PAGE.split(/^#{2,3} /m).find((text) => text.startsWith(`${title}\n`));
export const blocksIn = (text: string) =>
  [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block);

const inNorthEurope = (block: string) =>
  block
    .replace(/\bpg([123])\b/g, (_all, number) => `pg${Number(number) + 3}`)
    .replace(/\bus-(\d)/g, 'eu-$1')
    .replaceAll('west-us', 'north-europe')
    .replaceAll('West-US', 'North-Europe');

/** The last block only looks. */
export const SET_UP = blocksIn(/^## Set up\n.*?^## /ms.exec(PAGE)[0]).flatMap((block) =>
  sectionOf('Each region').includes(block) ? [block, inNorthEurope(block)] : [block],
);

export const createMachines = () =>
  new Machines([...new Set(SET_UP.flatMap(machinesOf))], {
    'us.example.com': 'lb-us',
    'eu.example.com': 'lb-eu',
    'db.example.com': 'lb-global',
  });
