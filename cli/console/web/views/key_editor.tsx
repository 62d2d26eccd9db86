// Creates or edits a key. It overwrites only a version that the user has seen.
import { useState } from "preact/hooks";
import { type Bytes, escapeBytes, fromBase64, fromText, plainText, unescapeBytes } from "../bytes";
import { count } from "../format";
import { useApp } from "../hooks";
import { type KeyValue, readKey, writeIfUnchanged } from "../kv";
import { inspect } from "../values";
import { Code, Dialog, Form, Notice } from "../widgets";

interface Props {
  name: Bytes;
  base?: KeyValue;
  value: Bytes;
  onSaved(key: Bytes): void;
  onClose(): void;
}

function draftOf(value: Bytes, wantsEscapes = false) {
  const text = wantsEscapes ? undefined : plainText(value);
  return { text: text ?? escapeBytes(value), isEscaped: text === undefined };
}

function Overtaken({ by }: { by?: KeyValue }) {
  const [isRevealed, setRevealed] = useState(false);
  if (!by)
    return (
      <Notice tone="warn" title="Not saved: the key was deleted">
        Save again to create it.
      </Notice>
    );
  return (
    <Notice tone="warn" title={`Not saved: the key was written at revision ${count(by.mod_revision)}`}>
      This is its value now. Merge it into yours, or overwrite it.
      {!isRevealed && inspect(fromBase64(by.key), fromBase64(by.value)).isSecret ? (
        <p>
          <button type="button" onClick={() => setRevealed(true)}>
            Reveal the Secret
          </button>
        </p>
      ) : (
        <Code text={draftOf(fromBase64(by.value)).text} />
      )}
    </Notice>
  );
}

export function KeyEditor(props: Props) {
  const { api } = useApp();
  const [name, setName] = useState(escapeBytes(props.name));
  const [draft, setDraft] = useState(() => draftOf(props.value));
  const [conflict, setConflict] = useState<{ current?: KeyValue }>();
  const value = () => (draft.isEscaped ? unescapeBytes : fromText)(draft.text);

  async function save() {
    const key = unescapeBytes(name);
    const isSaved = await writeIfUnchanged(api, key, conflict ? conflict.current : props.base, value());
    if (!isSaved) return setConflict({ current: await readKey(api, key, false) });
    props.onSaved(key);
    props.onClose();
  }
  function rename(text: string) {
    setName(text);
    setConflict(undefined);
  }

  return (
    <Dialog title={props.base ? "Edit key" : "New key"} onClose={props.onClose}>
      <Form verb={conflict?.current ? "Overwrite" : "Save"} danger={!!conflict?.current} submit={save} onCancel={props.onClose}>
        <label>
          Key
          <input
            class="mono"
            required
            disabled={!!props.base}
            spellcheck={false}
            value={name}
            onInput={(event) => rename(event.currentTarget.value)}
          />
        </label>
        <label>
          Value
          <textarea
            rows={10}
            spellcheck={false}
            value={draft.text}
            onInput={(event) => setDraft({ ...draft, text: event.currentTarget.value })}
          />
        </label>
        <label class="row muted">
          <input type="checkbox" checked={draft.isEscaped} onChange={() => setDraft(draftOf(value(), !draft.isEscaped))} />
          Binary: \xNN is a byte, and \\ is a backslash
        </label>
        {conflict && <Overtaken by={conflict.current} />}
      </Form>
    </Dialog>
  );
}
