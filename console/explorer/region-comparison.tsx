import { type Item, itemText } from '../api/json.ts';
import { Diff } from '../ui/diff.tsx';
import { Badge, Button, Card, Empty, Loaded, Problem } from '../ui/parts.tsx';
import { setParams, useLoad } from '../ui/state.ts';
import type { ItemSource } from './item-source.ts';

const POLL_MS = 2000;
const TITLE_NAMES_MAX = 3;

interface Props {
  source: ItemSource;
  regions: string[];
  id: string;
  partitionKey: string;
}

interface Replica {
  region: string;
  item?: Item | null;
  error?: Error;
}

/** The regions that hold the same version, or gave the same error, in the order of their first members. */
function groupsOf(replicas: Replica[]): (Replica & { regions: string[] })[] {
  const groups = new Map<string, Replica & { regions: string[] }>();
  for (const replica of replicas) {
    const { region, item, error } = replica;
    const key = error ? `error ${error.message}` : `${item?._etag} ${itemText(item)}`;
    groups.set(key, { ...replica, regions: [...(groups.get(key)?.regions ?? []), region] });
  }
  return [...groups.values()];
}

/** One item as each region has it now. */
export function RegionComparison({ source, regions, id, partitionKey }: Props) {
  const read = (region: string): Promise<Replica> =>
    source.read(region, { id, key: partitionKey }).then(
      (item) => ({ region, item }),
      (error) => ({ region, error }),
    );
  const loading = useLoad(() => Promise.all(regions.map(read)), [id, partitionKey, regions.join()], POLL_MS);
  return (
    <Loaded from={loading}>
      {(replicas) => {
        const answers = replicas.filter(({ error }) => !error).map(({ item }) => item);
        const rivalOf = (item: Item) =>
          answers.find((other) => other && itemText(other) !== itemText(item)) ?? item;
        const differs = new Set(answers.map((item) => item?._etag ?? itemText(item))).size > 1;
        return (
          <>
            <div class="row">
              <h2>{id}</h2>
              {differs && <Badge tone="warn">Regions differ</Badge>}
              {!differs && answers.length === replicas.length && <Badge tone="good">All regions agree</Badge>}
              <span class="grow" />
              <Button onClick={() => setParams({ view: undefined })}>Back to the editor</Button>
            </div>
            <div class="columns">
              {groupsOf(replicas).map(({ regions: names, item, error }) => (
                <Card
                  key={names[0]}
                  title={names.length > TITLE_NAMES_MAX ? `${names.length} regions` : names.join(', ')}
                >
                  {names.length > TITLE_NAMES_MAX && <small class="muted">{names.join(', ')}</small>}
                  <Problem error={error} />
                  {item === null && <Empty title="Not in this region" />}
                  {item && <Diff text={itemText(item)} other={itemText(rivalOf(item))} tone="warn" />}
                </Card>
              ))}
            </div>
          </>
        );
      }}
    </Loaded>
  );
}
