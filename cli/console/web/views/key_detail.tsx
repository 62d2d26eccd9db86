// One key: its value and its earlier versions.
import { useMemo, useState } from "preact/hooks";
import type { Api } from "../api";
import { type Bytes, escapeBytes, fromBase64, plainText, preview, toArray } from "../bytes";
import { count, indentJson, leaseId, size } from "../format";
import { link, useApp, useLoad } from "../hooks";
import { addRevisions, type KeyValue, readKey, writeIfUnchanged } from "../kv";
import { Action, Await, Badge, Card, Code, Empty, Failure } from "../widgets";
import { KeyEditor } from "./key_editor";

const VERSIONS_STEP = 8;
const CHARS_SHOWN = 100_000;

function displayed(value: Bytes): string {
  const text = plainText(value) ?? escapeBytes(value.slice(0, CHARS_SHOWN + 1));
  return text.length > CHARS_SHOWN ? text.slice(0, CHARS_SHOWN) + "\n… Download the value to see the rest." : indentJson(text);
}

function download(value: Bytes) {
  const href = URL.createObjectURL(new Blob([toArray(value)], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: "value.bin" }).click();
  URL.revokeObjectURL(href);
}

/** Walks back from `revision` to the key's creation, or to the last compaction. */
async function readHistory(api: Api, key: Bytes, revision: string, limit: number, serializable: boolean) {
  const versions: KeyValue[] = [];
  try {
    while (revision && versions.length < limit) {
      const version = await readKey(api, key, serializable, revision);
      if (version) versions.push(version);
      revision = version && version.version !== "1" ? addRevisions(version.mod_revision, -1) : "";
    }
    return { versions, hasMore: !!revision };
  } catch (error) {
    if (!(error as Error).message.includes("compacted")) throw error;
    return { versions, isCompacted: true };
  }
}

function Value({ shown, current }: { shown: KeyValue; current?: KeyValue }) {
  const isCurrent = shown.mod_revision === current?.mod_revision;
  const [bytes, text] = useMemo(() => [fromBase64(shown.value), displayed(fromBase64(shown.value))], [shown.mod_revision]);
  return (
    <div class="body stack">
      <dl>
        <div>
          <dt>Modified</dt>
          <dd>rev {count(shown.mod_revision)}</dd>
        </div>
        <div>
          <dt>Created</dt>
          <dd>rev {count(shown.create_revision)}</dd>
        </div>
        <div>
          <dt>Size</dt>
          <dd>{size(bytes.length)}</dd>
        </div>
        {shown.lease && (
          <div>
            <dt>Lease</dt>
            <dd>
              <a class="mono" href={link("leases", { id: leaseId(shown.lease) })}>
                {leaseId(shown.lease)}
              </a>
            </dd>
          </div>
        )}
        {!isCurrent && (
          <div>
            <dt>State</dt>
            <dd>
              <Badge tone="warn">{current ? "Earlier version" : "Deleted"}</Badge>
            </dd>
          </div>
        )}
      </dl>
      <Code text={text} other={isCurrent || !current ? undefined : displayed(fromBase64(current.value))} />
    </div>
  );
}

function Versions({ versions, shown, onPick }: { versions: KeyValue[]; shown?: KeyValue; onPick(version: KeyValue): void }) {
  return (
    <div class="list" role="group" aria-label="History">
      {versions.map((version) => (
        <button key={version.mod_revision} aria-current={version.mod_revision === shown?.mod_revision} onClick={() => onPick(version)}>
          <Badge>v{version.version}</Badge>
          <span class="mono clip grow">{preview(fromBase64(version.value?.slice(0, 216)))}</span>
          <small>rev {count(version.mod_revision)}</small>
        </button>
      ))}
    </div>
  );
}

export function KeyDetail({ name, onWrite }: { name: Bytes; onWrite(): void }) {
  const { api, session, params, serializable } = useApp();
  const [limit, setLimit] = useState(VERSIONS_STEP);
  const [picked, setPicked] = useState<KeyValue>();
  const [editing, setEditing] = useState<{ base?: KeyValue; value: Bytes }>();
  // `lastSeen` keeps the history of a deleted key within reach.
  const key = useLoad<{ current?: KeyValue; lastSeen?: string }>(
    async (before) => {
      const { header, kvs } = await api.etcd<{ header: { revision: string }; kvs?: KeyValue[] }>("KV/Range", {
        key: btoa(name),
        serializable,
      });
      return { current: kvs?.[0], lastSeen: kvs ? header.revision : before?.lastSeen };
    },
    [serializable],
    2000,
  );
  const current = key.data?.current;
  const from = key.data?.lastSeen ?? params.get("at") ?? "";
  const history = useLoad(() => readHistory(api, name, from, limit, serializable), [current?.mod_revision ?? from, limit]);
  const shown = picked ?? current ?? history.data?.versions[0];

  function refresh() {
    setPicked(undefined);
    key.reload();
    onWrite();
  }
  async function remove() {
    const isDeleted = await writeIfUnchanged(api, name, current);
    refresh();
    if (!isDeleted) throw new Error("The key has changed, so it was not deleted. Cancel and review it.");
  }

  const actions = shown && (
    <>
      <button onClick={() => download(fromBase64(shown.value))}>Download</button>
      {!session.read_only && (
        <button data-key="e" onClick={() => setEditing({ base: current, value: fromBase64(shown.value) })}>
          {shown === current ? "Edit" : "Restore"}
        </button>
      )}
      {current && (
        <Action verb="Delete" title="Delete key" danger submit={remove}>
          <p class="mono">{escapeBytes(name)}</p>
        </Action>
      )}
    </>
  );
  return (
    <Card title={<span class="mono">{escapeBytes(name)}</span>} actions={actions}>
      <Await value={key}>{() => (shown ? <Value shown={shown} current={current} /> : <Empty title="This key does not exist" />)}</Await>
      {shown && <h3 class="section">History</h3>}
      <Failure error={history.error} />
      <Versions
        versions={history.data?.versions ?? []}
        shown={shown}
        onPick={(version) => setPicked(version.mod_revision === current?.mod_revision ? undefined : version)}
      />
      {history.data?.hasMore && (
        <footer>
          <button onClick={() => setLimit(2 * limit)}>Show older versions</button>
        </footer>
      )}
      {history.data?.isCompacted && <footer class="muted">Older versions were compacted.</footer>}
      {editing && <KeyEditor name={name} {...editing} onSaved={refresh} onClose={() => setEditing(undefined)} />}
    </Card>
  );
}
