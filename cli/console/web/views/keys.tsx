// Keys by prefix, and their changes as they happen.
import { useLayoutEffect, useState } from "preact/hooks";
import { hasStatus } from "../api";
import { type Bytes, escapeBytes, folderOf, fromBase64, unescapeBytes } from "../bytes";
import { count } from "../format";
import { keyLink, prefixLink, useApp, useLoad } from "../hooks";
import { addRevisions, readTree, type TreePage, useWatch } from "../kv";
import { Await, Badge, Breadcrumbs, Card, Empty, Icon, Pager, Search } from "../widgets";
import { KeyDetail } from "./key_detail";
import { KeyEditor } from "./key_editor";
import { OwnPermissions } from "./users";

type KeyPage = TreePage<{ mod_revision?: string; lease?: string }>;

const shortName = (key: Bytes, prefix: Bytes) => escapeBytes((key.slice(folderOf(prefix).length) || key).slice(0, 1000));

function Entries({ entries, prefix, selected }: { entries: KeyPage["entries"]; prefix: Bytes; selected: Bytes }) {
  if (entries.length === 0)
    return <Empty title={prefix ? "No keys have this prefix" : "No keys yet"}>New keys appear here as they are written.</Empty>;
  return (
    <div class="list tall" role="group" aria-label="Keys and folders">
      {entries.map(({ key: encoded, folder, mod_revision, lease = "0" }) => {
        const key = fromBase64(encoded);
        return (
          <a key={encoded} data-row href={folder ? prefixLink(key) : keyLink(key, prefix)} aria-current={!folder && key === selected}>
            <Icon name={folder ? "folder" : "keys"} />
            <span class="mono clip grow">{shortName(key, prefix)}</span>
            {lease !== "0" && <Badge>lease</Badge>}
            {!folder && <small>rev {count(mod_revision)}</small>}
          </a>
        );
      })}
    </div>
  );
}

function Changes({ prefix, watch: { changes, state, isPaused, toggle } }: { prefix: Bytes; watch: ReturnType<typeof useWatch> }) {
  const actions = (
    <>
      <span class={`badge dot ${state === "Live" ? "good" : "plain"}`}>{state}</span>
      <button onClick={toggle}>{isPaused ? "Resume" : "Pause"}</button>
    </>
  );
  return (
    <Card title="Changes" actions={actions}>
      {changes.length === 0 && <div class="empty">Puts and deletes below this prefix appear here.</div>}
      <div class="list" role="group" aria-label="Changes">
        {changes.map(({ key, revision, isDelete, preview }) => (
          <a key={`${revision} ${key}`} href={keyLink(key, prefix, addRevisions(revision, isDelete ? -1 : 0))}>
            <Badge tone={isDelete ? "bad" : "good"}>{isDelete ? "delete" : "put"}</Badge>
            <span class="mono clip grow">
              {shortName(key, prefix)} <span class="muted">{preview}</span>
            </span>
            <small>rev {count(revision)}</small>
          </a>
        ))}
      </div>
    </Card>
  );
}

function Folder({ prefix }: { prefix: Bytes }) {
  const { api, params, serializable } = useApp();
  const selected = unescapeBytes(params.get("key") ?? "");
  const [starts, setStarts] = useState<string[]>([]);
  const page = useLoad(() => readTree<KeyPage>(api, "keys", prefix, starts.at(-1), serializable), [starts, serializable]);
  const watch = useWatch(api, prefix, page.data?.revision, page.reload);
  const turn = (to: number) => setStarts([...starts, page.data?.next ?? ""].slice(0, to));
  const isDenied = hasStatus(page.error, 403);
  return (
    <div class="split">
      <Card title={<Breadcrumbs prefix={prefix} page="keys" />}>
        <Await value={page}>{({ entries }) => <Entries entries={entries} prefix={prefix} selected={selected} />}</Await>
        <Pager page={starts.length} hasMore={!!page.data?.next} onPage={turn} />
      </Card>
      <div class="stack">
        {selected && <KeyDetail key={selected} name={selected} onWrite={page.reload} />}
        {isDenied ? <OwnPermissions /> : <Changes prefix={prefix} watch={watch} />}
      </div>
    </div>
  );
}

export function Keys() {
  const { params, session } = useApp();
  const prefix = unescapeBytes(params.get("prefix") ?? "");
  const [typed, setTyped] = useState(escapeBytes(prefix));
  const [isCreating, setCreating] = useState(false);
  // Rewriting the field while it has the focus would break a half-typed escape.
  useLayoutEffect(() => {
    if (!document.activeElement?.matches("[type=search]")) setTyped(escapeBytes(prefix));
  }, [prefix]);
  function search(text: string) {
    setTyped(text);
    location.replace(prefixLink(unescapeBytes(text)));
  }
  return (
    <>
      <div class="row">
        <Search label="Filter by prefix" value={typed} onInput={search} />
        {!session.read_only && (
          <button class="primary" data-key="n" onClick={() => setCreating(true)}>
            New key
          </button>
        )}
      </div>
      <Folder key={prefix} prefix={prefix} />
      {isCreating && (
        <KeyEditor name={prefix} value="" onClose={() => setCreating(false)} onSaved={(key) => location.assign(keyLink(key))} />
      )}
    </>
  );
}
