import { type Item, itemText, parseItem } from '../api/json.ts';
import type { ItemSource } from '../explorer/item-source.ts';
import { ask } from '../ui/dialog.tsx';
import { Diff } from '../ui/diff.tsx';
import { Editor } from '../ui/editor.tsx';
import { formatMs, formatTime } from '../ui/format.ts';
import { Badge, Button, Card, Empty, Loaded, type Tone } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { useDraft } from './drafts.ts';
import { HiddenItem } from './hidden-item.tsx';
import {
  type Conflict,
  decodeVersions,
  draftMerge,
  type Origin,
  resolve,
  type Versions,
} from './versions.ts';

function explain({ rule, timeMs, winner }: Conflict['details'], path: string): string {
  const reasons: Record<string, string> = {
    timestamp: `Last writer wins: the winner was written ${formatMs((winner?.timeMs ?? timeMs) - timeMs)} later.`,
    path: `The higher number at ${path} wins.`,
    order: 'A fixed order decided, the same in every region.',
    delete: 'A delete wins over a concurrent update.',
    failover: 'A forced failover fenced this write before it had replicated.',
    superseded: 'This write lost to a concurrent one, and the item has changed again since.',
  };
  return reasons[rule] ?? rule;
}

interface Props {
  source: ItemSource;
  conflict: Conflict;
  path: string;
}

export function ConflictCard(props: Props) {
  const { source, conflict } = props;
  const loading = useLoad(() => decodeVersions(source, conflict), [conflict.details.winner?.content]);
  return (
    <Loaded from={loading}>
      {(versions) =>
        conflict.details.rule === 'uniqueKey' && versions.loser ? (
          <HiddenItem source={source} conflict={conflict} item={versions.loser} />
        ) : (
          <Comparison {...props} versions={versions} />
        )
      }
    </Loaded>
  );
}

function Comparison({ source, conflict, path, versions }: Props & { versions: Versions }) {
  const [merge, setMerge] = useDraft(source, conflict);
  const { details } = conflict;
  const { api } = source.scope;
  const { winner, loser } = versions;
  const [winning, losing] = [itemText(winner), itemText(loser)];
  const shown = winner ?? loser ?? (api === 'sql' ? parseItem(conflict.content) : null);
  const { id, key } = shown ? source.addressOf(shown) : { id: 'Deleted item', key: '' };
  const choice = (action: string, warning: string, outcome: Item | string | null) => () =>
    ask({
      title: `${action}?`,
      text: warning,
      action,
      run: () => resolve(source, conflict, versions, outcome).then(() => setMerge(undefined)),
    });
  const mergeFrom = (text: string) => setMerge({ text, winner: winning });
  const isOutdated = merge !== undefined && merge.winner !== winning;
  return (
    <Card title={id} actions={api === 'sql' && <small class="muted">Partition key {key.slice(1, -1)}</small>}>
      <p>{explain(details, path)}</p>
      <div class="columns">
        <Version
          label={details.rule === 'superseded' ? 'Current' : 'Winner'}
          tone="good"
          source={details.winner}
          text={winning}
          other={losing}
        />
        <Version label="Loser" tone="bad" source={details} text={losing} other={winning} />
      </div>
      {merge ? (
        <>
          {isOutdated && (
            <div class="notice warn row" role="status">
              <span class="grow outdated">
                The winner has changed since you began this merge. It is shown above.
              </span>
              <Button onClick={() => mergeFrom(merge.text)}>Keep my text</Button>
              <Button onClick={() => mergeFrom(draftMerge(api, versions))}>Begin again</Button>
            </div>
          )}
          <Editor
            label="Merged item"
            language="json"
            value={merge.text}
            onChange={(text) => setMerge({ ...merge, text })}
          />
          <div class="row">
            <Button
              kind="primary"
              disabled={!merge.text || isOutdated}
              onClick={choice('Save the merge', 'It replaces both versions in every region.', merge.text)}
            >
              Save the merge
            </Button>
            <Button onClick={() => setMerge(undefined)}>Cancel</Button>
          </div>
        </>
      ) : (
        <div class="row">
          <Button
            onClick={choice('Keep the winner', 'The losing version is discarded in every region.', winner)}
          >
            Keep the winner
          </Button>
          <Button
            onClick={choice('Restore the loser', 'It replaces the current version in every region.', loser)}
          >
            Restore the loser
          </Button>
          <Button onClick={() => mergeFrom(draftMerge(api, versions))}>Edit a merge</Button>
        </div>
      )}
    </Card>
  );
}

interface VersionProps {
  label: string;
  tone: Tone;
  source: Origin | null;
  text: string;
  other: string;
}

function Version({ label, tone, source, text, other }: VersionProps) {
  return (
    <div class="stack">
      <div class="row">
        <Badge tone={tone}>{label}</Badge>
        {source && (
          <>
            <strong>{source.region ?? 'Unknown region'}</strong>
            <small class="muted">{formatTime(source.timeMs)}</small>
          </>
        )}
      </div>
      {text ? <Diff text={text} other={other} tone={tone} /> : <Empty title="No item" />}
    </div>
  );
}
