/** Features of both NoSQL and MongoDB. Each gets its container's name, which begins the ids of its items. */
import { expect } from 'vitest';
import { marksIn, numberOf, TIE_MS, tookEffect } from '../write-ledger.ts';
import { type Feature, sum } from './feature.ts';

/** A deposit adds its mark's number to `total`, and its mark to `book`. */
export const deposit = (mark: string) => ({ $inc: { total: numberOf(mark) }, $push: { book: mark } });
const opening = (mark: string) => ({ total: numberOf(mark), book: [mark] });

export function expectBalanced(rows): void {
  for (const { id, total, book } of rows) expect(total, `the total of ${id}`).toBe(sum(book.map(numberOf)));
}

/** Creates, updates, replaces and deletes of the same few items. */
export function lifecycles(name: string): Feature {
  const step = (claim, send) => (actor) => {
    const item = `${name}${actor.random.integer(0, 3)}`;
    return actor.record({ item, losesTo: ['fullWrite', 'delete'], ...claim }, (mark) =>
      send(actor, item, mark),
    );
  };
  return {
    setUp: ({ create }) => create(),
    steps: {
      insert: step({}, ({ insert }, id, mark) => insert(id, { first: mark })),
      add: step({}, ({ update }, id, mark) => update(id, { $set: { [`f${numberOf(mark)}`]: mark } })),
      set: step({ slot: 'last' }, ({ update }, id, mark) => update(id, { $set: { last: mark } })),
      replace: step({ isWhole: true }, ({ replace }, id, mark) => replace(id, { first: mark })),
      remove: step({ isWhole: true, unmarked: 'delete' }, ({ remove }, id) => remove(id)),
    },
  };
}

/** "Update, and create if that finds nothing". Only a create may lose. */
export function counters(name: string): Feature {
  return {
    setUp: ({ create }) => create(),
    steps: {
      async count({ record, update, insert, round }) {
        const item = `${name}${round}`;
        if (await record({ item }, (mark) => update(item, deposit(mark)))) return;
        await record({ item, losesTo: ['fullWrite'] }, (mark) => insert(item, opening(mark)));
      },
    },
    always: expectBalanced,
  };
}

/** A region that is cut off makes enough equal increments to combine them, while others reset its counter. */
export function resets(name: string): Feature {
  const counted = new Map<string, number>();
  const idOf = (cut: number) => `${name}${cut}`;
  return {
    async setUp({ create, insert }) {
      await create();
      for (let cut = 0; cut < 8; cut++) await insert(idOf(cut), { n: 0 });
    },
    steps: {
      async count({ record, update, random, cuts, region }) {
        const item = idOf(cuts.length);
        const write = (value, operators) =>
          record({ item, value, unmarked: 'put' }, () => update(item, operators));
        const steps = counted.get(item) ?? 0;
        if (region !== cuts.at(-1))
          return steps === 1 && random.chance(0.7)
            ? write(0, { $set: { n: 0 } })
            : write(1, { $inc: { n: 1 } });
        counted.set(item, steps + 1);
        for (let left = steps === 0 ? 135 : 2; left > 0; left--) await write(1, { $inc: { n: 1 } });
      },
    },
    finally(rows, _actor, writes) {
      for (const { id, n } of rows) {
        const applied = writes.filter((write) => write.item === id && tookEffect(write));
        const resetMs = Math.max(0, ...applied.filter(({ value }) => value === 0).map(({ atMs }) => atMs));
        const countAfter = (ms) => sum(applied.filter(({ atMs }) => atMs > ms).map(({ value }) => value));
        expect(n, `increments since the reset of ${id}`).toBeGreaterThanOrEqual(countAfter(resetMs + TIE_MS));
        expect(n, `increments since the reset of ${id}`).toBeLessThanOrEqual(countAfter(resetMs - TIE_MS));
      }
    },
  };
}

/** Updates that often set the value which their region already shows. */
export function switches(name: string): Feature {
  return {
    setUp: ({ create }) => create(),
    steps: {
      async flip({ record, update, insert, random, round, region }) {
        if (region === 'A') await insert(`${name}${round + 3}`, { isOn: false });
        const [item, value] = [`${name}${round}`, random.chance(0.3)];
        await record({ item, value, unmarked: 'put' }, () => update(item, { $set: { isOn: value } }));
      },
    },
    finally(rows, _actor, writes) {
      for (const { id, isOn } of rows) {
        const own = writes.filter((write) => write.item === id && tookEffect(write));
        const last = own.filter(({ atMs }) => own.every((other) => other.atMs < atMs + TIE_MS));
        if (last.length > 0)
          expect(
            last.map(({ value }) => value),
            `the last value of ${id}`,
          ).toContain(isOn);
      }
    },
  };
}

/** Arrays whose elements are changed and removed by index. */
export function carts(name: string): Feature {
  const ids = [`${name}0`, `${name}1`];
  const lineOf = (mark) => ({ sku: numberOf(mark), mark });
  const add = ({ record, update, random }, item = random.pick(ids)) =>
    record({ item }, (mark) => update(item, { $push: { lines: lineOf(mark) } }));
  const onLine = (change) => async (actor) => {
    const seen = await actor.get(actor.random.pick(ids));
    if (seen.lines.length < 3) return add(actor, seen.id);
    const at = actor.random.integer(0, seen.lines.length - 1);
    return change(actor, seen, at, { item: seen.id, slot: `${seen.lines[at].sku}` });
  };
  return {
    async setUp({ create, insert }) {
      await create();
      for (const id of ids) await insert(id, { lines: [] });
    },
    steps: {
      add,
      note: onLine(({ record, updateSeen }, seen, at, claim) =>
        record({ ...claim, losesTo: ['operatorFailed'] }, (mark) =>
          updateSeen(seen, { $set: { [`lines.${at}.note`]: { sku: seen.lines[at].sku, mark } } }),
        ),
      ),
      remove: onLine(({ record, removeLine }, seen, at, claim) =>
        record({ ...claim, unmarked: 'put', removes: seen.lines[at].mark }, () => removeLine(seen, at)),
      ),
    },
    always(rows) {
      for (const line of rows.flatMap(({ lines }) => lines))
        expect(line?.note?.sku ?? line?.sku, 'the line that a note was written for').toBe(
          line?.sku ?? 'a sku',
        );
    },
  };
}

/** Old and new items race for unique names. An old item can lose only the name. */
export function uniqueNames(name: string): Feature {
  const userCount = 40;
  const idOf = (user) => `${name}-${user}`;
  let [renamed, joined] = [0, userCount];
  return {
    async setUp({ create, record, insert }) {
      await create({ unique: 'name' });
      for (const item of Array.from({ length: userCount }, (_, user) => idOf(user)))
        await record({ item }, (mark) => insert(item, { name: item, ...opening(mark) }));
    },
    steps: {
      // Each user is renamed once, so that its previous name is always free.
      async rename({ record, update, round }) {
        const item = idOf(renamed++ % userCount);
        if (renamed > userCount) return;
        await record({ item, losesTo: ['delete'] }, (mark) =>
          update(item, { $set: { name: round }, ...deposit(mark) }),
        );
      },
      depositOrLeave({ record, update, remove, random }) {
        const item = idOf(random.integer(Math.max(0, renamed - 3), renamed) % userCount);
        if (random.chance(0.1))
          return record({ item, isWhole: true, unmarked: 'delete' }, () => remove(item));
        return record({ item, losesTo: ['delete'] }, (mark) => update(item, deposit(mark)));
      },
      async join({ record, insert, update, round, random }) {
        const claim = { item: idOf(joined++), losesTo: ['uniqueKey'] };
        const fields = { name: random.chance(0.3) ? round : `new ${round}` };
        if (await record(claim, (mark) => insert(claim.item, { ...fields, ...opening(mark) })))
          await record(claim, (mark) => update(claim.item, deposit(mark)));
      },
    },
    always(rows) {
      expectBalanced(rows);
      expect(new Set(rows.map((row) => row.name)).size, 'distinct names').toBe(rows.length);
    },
  };
}

/** Transactions that move an amount. Some also use up a coupon, as another region may do at the same time. */
export function transfers(name: string, api: string): Feature {
  const ids = ['ann', 'bob', 'cy'].map((owner) => `${name}-${owner}`);
  const money = (cents) => (api === 'mongo' ? { $numberDecimal: (cents / 100).toFixed(2) } : cents);
  const centsOf = (amount) => Number(amount.$numberDecimal?.replace('.', '') ?? amount);
  const booking = (mark, by) => ({ $inc: { balance: money(by) }, $push: { book: { mark, by } } });
  return {
    async setUp({ create, insert }) {
      await create();
      for (const id of ids) await insert(id, { balance: money(0), book: [], coupon: 1 });
    },
    steps: {
      async transfer({ record, transact, get, random }) {
        const [cents, [from, to]] = [random.integer(1, 999), random.shuffled(ids)];
        const coupon = { [(await get(from)).coupon ? '$unset' : '$set']: { coupon: 1 } };
        await record({ copies: 2 }, (mark) =>
          transact([
            [from, { ...booking(mark, -cents), ...coupon }],
            [to, booking(mark, cents)],
          ]),
        );
      },
    },
    always(rows) {
      expect(sum(rows.map(({ balance }) => centsOf(balance))), 'the sum of all balances').toBe(0);
      for (const { balance, book } of rows) expect(centsOf(balance)).toBe(sum(book.map(({ by }) => by)));
    },
  };
}

/** Items that expire, unless an update keeps them for good. */
export function expiry(name: string, api: string): Feature {
  const brief = (nowMs) => (api === 'mongo' ? { at: { $date: new Date(nowMs).toISOString() } } : { ttl: 2 });
  const lasting = api === 'mongo' ? { at: null } : { ttl: -1 };
  let count = 0;
  return {
    setUp: ({ create, index }) => index?.({ at: 1 }, { expireAfterSeconds: 2 }) ?? create({ defaultTtl: -1 }),
    steps: {
      insert({ record, insert, nowMs }) {
        const item = `${name}${count++}`;
        return record({ item, isTransient: true }, (mark) =>
          insert(item, { book: [mark], ...brief(nowMs()) }),
        );
      },
      renew({ record, update, random }) {
        const item = `${name}${count - random.integer(1, 8)}`;
        return record({ item }, (mark) => update(item, { $set: lasting, $push: { book: mark } }));
      },
    },
    finally: (rows) =>
      expect(
        rows.filter((row) => marksIn(row).length < 2),
        'expired items',
      ).toEqual([]),
  };
}
