/** The body of the upload's dialog: how the file is read, the fields that change that, and the first items. */
import { formatCount } from '../../ui/format.ts';
import { type Option, Problem, Progress, Select } from '../../ui/parts.tsx';
import { useStore } from '../../ui/state.ts';
import { type ChoiceField, fieldsFor, inFieldNames } from './choices.ts';
import type { PendingUpload } from './pending-upload.ts';
import { PreviewGrid } from './preview-grid.tsx';

export const REPLACES = 'Items with the same key are replaced.';

export function UploadPreview({ upload }: { upload: PendingUpload }) {
  const { choices, rows, progress } = useStore(upload.state);
  const { format, texts, findings, notes, problem } = rows;
  const sample = upload.encodingSample;
  const summary = problem
    ? 'The file cannot be uploaded as it is read now.'
    : `Read as ${format}, it has ${formatCount(texts.length, 'item')}. ${REPLACES}`;
  return (
    <div class="stack preview">
      <p class="muted">{progress ? <Progress text={progress} /> : summary}</p>
      <div class="upload-choices">
        {fieldsFor(findings, choices, upload.target.api === 'cassandra').map((field) => (
          <Choice key={field.name} field={field} upload={upload} />
        ))}
      </div>
      <Problem error={problem && new Error(inFieldNames(problem.message))} />
      {sample !== undefined && (
        <p class="notice warn">
          The text is not UTF-8. Choose the encoding in which this looks right: <q>{sample}</q>
        </p>
      )}
      {notes.length > 0 && (
        <div class="notice warn">
          {notes.map((note) => (
            <p key={note}>Note: {inFieldNames(note)}</p>
          ))}
        </div>
      )}
      <PreviewGrid
        rows={rows}
        types={choices.types}
        onTypes={(types) => void upload.choose('types', types)}
      />
    </div>
  );
}

function Choice({ field, upload }: { field: ChoiceField; upload: PendingUpload }) {
  const { name, label, entries, placeholder } = field;
  const value = upload.state.value.choices[name];
  if (entries !== undefined)
    return (
      <Select
        label={label}
        value={String(value ?? '')}
        options={entries.map(([one, text]): Option => [String(one ?? ''), text])}
        onChange={(text) => void upload.choose(name, entries.find(([one]) => String(one) === text)?.[0])}
      />
    );
  const isNumber = name === 'headerLine';
  const change = ({ value: text, validity }: HTMLInputElement) => {
    const typed = isNumber ? Number(text) : text;
    void upload.choose(name, text.trim() === '' || !validity.valid ? undefined : typed);
  };
  return (
    <label class="field">
      {label}
      <input
        // Another format drops the choice, and so empties the field.
        key={upload.state.value.choices.format}
        type={(isNumber ? 'number' : 'text') as 'text'}
        min={1}
        placeholder={placeholder}
        onChange={(event) => change(event.currentTarget)}
      />
    </label>
  );
}
