// One key: its value and its earlier versions.
import { useMemo, useState } from "preact/hooks";
import type { Api } from "../api";
import { type Bytes, escapeBytes, fromBase64, toArray } from "../bytes";
import { ago, count, leaseId, size } from "../format";
import { link, useApp, useLoad } from "../hooks";
import { addRevisions, type KeyValue, readKey, readTimes, writeIfUnchanged } from "../kv";
import { inspect, type Inspected, summaryOf } from "../values";
import { Action, Await, Badge, Card, Empty, Failure } from "../widgets";
import { KeyEditor } from "./key_editor";
import { ValueText } from "./value";

const VERSIONS_STEP = 8;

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

const useInspected = (kv?: KeyValue) => useMemo(() => kv && inspect(fromBase64(kv.key), fromBase64(kv.value)), [kv?.mod_revision]);

type Times = Map<string, number> | undefined;

/** A revision, with its time if that is known. */
function Revision({ revision, times }: { revision: string; times: Times }) {
  const ms = times?.get(revision);
  const time = ms === undefined ? undefined : new Date(ms).toISOString();
  return (
    <>
      rev {count(revision)}
      {ms !== undefined && (
        <time dateTime={time} title={time}>
          , {ago(ms)}
        </time>
      )}
    </>
  );
}

interface ValueProps {
  times: Times;
  shown: KeyValue;
  value: Inspected;
  current?: KeyValue;
  isRevealed: boolean;
  onReveal(isRevealed: boolean): void;
}

function Value({ shown, value, current, times, ...reveal }: ValueProps) {
  const isCurrent = shown.mod_revision === current?.mod_revision;
  const other = useInspected(isCurrent ? undefined : current);
  return (
    <div class="body stack">
      <dl>
        <div>
          <dt>Modified</dt>
          <dd>
            <Revision revision={shown.mod_revision} times={times} />
          </dd>
        </div>
        <div>
          <dt>Created</dt>
          <dd>
            <Revision revision={shown.create_revision} times={times} />
          </dd>
        </div>
        <div>
          <dt>Size</dt>
          <dd>{size(value.bytes.length)}</dd>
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
      <ValueText value={value} other={other} {...reveal} />
    </div>
  );
}

interface VersionsProps {
  versions: KeyValue[];
  times: Times;
  shown?: KeyValue;
  onPick(version: KeyValue): void;
}

function Versions({ versions, times, shown, onPick }: VersionsProps) {
  return (
    <div class="list" role="group" aria-label="History">
      {versions.map((version) => (
        <button key={version.mod_revision} aria-current={version.mod_revision === shown?.mod_revision} onClick={() => onPick(version)}>
          <Badge>v{version.version}</Badge>
          <span class="mono clip grow">{summaryOf(version)}</span>
          <small>
            <Revision revision={version.mod_revision} times={times} />
          </small>
        </button>
      ))}
    </div>
  );
}

export function KeyDetail({ name, onWrite }: { name: Bytes; onWrite(): void }) {
  const { api, session, params, serializable } = useApp();
  const [limit, setLimit] = useState(VERSIONS_STEP);
  const [picked, setPicked] = useState<KeyValue>();
  const [isRevealed, setRevealed] = useState(false);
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
  const revisions = [...(history.data?.versions ?? []), ...(shown ? [shown] : [])].flatMap((one) => [one.mod_revision, one.create_revision]);
  const times = useLoad(() => readTimes(api, [...new Set(revisions)]), [revisions.join()]).data;
  const value = useInspected(shown);
  const isMasked = value?.isSecret && !isRevealed;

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
      <button disabled={isMasked} onClick={() => download(fromBase64(shown.value))}>
        Download
      </button>
      {!session.read_only && (
        <button data-key="e" disabled={isMasked} onClick={() => setEditing({ base: current, value: fromBase64(shown.value) })}>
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
      <Await value={key}>
        {() =>
          shown && value ? (
            <Value shown={shown} value={value} current={current} times={times} isRevealed={isRevealed} onReveal={setRevealed} />
          ) : (
            <Empty title="This key does not exist" />
          )
        }
      </Await>
      {shown && <h3 class="section">History</h3>}
      <Failure error={history.error} />
      <Versions
        versions={history.data?.versions ?? []}
        times={times}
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
