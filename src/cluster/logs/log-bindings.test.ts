import { expect, test } from 'vitest';
import { createMemoryLog } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { VALUE_PARTITION } from '../control/partitions.ts';
import { Binder } from './log-bindings.ts';
import { isMisplaced } from './log-groups.ts';
import { LoggedValue } from './logged-value.ts';

test('the bindings of 200 new shards share a write or two, and a second log of a shard is refused', async () => {
  const log = createMemoryLog({ runtime: createNodeRuntime() });
  const binder = new Binder(await LoggedValue.open(log, {}));
  const binding = Array.from({ length: 200 }, (_, shard) => binder.bind(`shard-${shard}`, 'right'));
  await expect(binder.bind('shard-7', 'wrong')).rejects.toSatisfy(isMisplaced);
  await Promise.all(binding);
  await binder.bind('shard-7', 'right');
  expect(log.tail(VALUE_PARTITION)).toBeLessThanOrEqual(2);
  expect(Object.values((await LoggedValue.open(log, {})).value)).toEqual(Array(200).fill('right'));
});
