// Documents that synced stores changed concurrently.
import { mainApi } from "../api";
import { indentJson } from "../format";
import { useLoad } from "../hooks";
import { Action, Await, Badge, Card, Code, Empty } from "../widgets";

/** The first version is the winner. A deletion has empty `json`. */
interface Conflict {
  collection: string;
  id: unknown;
  label: string;
  seen: string;
  versions: { rev: string; json: string }[];
}

function Versions({ conflict: { collection, id, label, seen, versions }, onDone }: { conflict: Conflict; onDone(): void }) {
  const resolve = (keep: string) => mainApi.call("store/resolve", { collection, id, seen, keep }).finally(onDone);
  return (
    <Card
      title={
        <>
          {collection} <span class="mono muted">{label}</span>
        </>
      }
    >
      <div class="body halves">
        {versions.map(({ rev, json }, i) => (
          <div key={rev} class="stack">
            <div class="row">
              <Badge tone={i === 0 ? "good" : "warn"}>{i === 0 ? "Current" : "Conflicting"}</Badge>
              <small class="mono clip grow">{rev}</small>
              {(json || versions[0].json) && (
                <Action verb="Keep" title={`Keep the ${i === 0 ? "current" : "conflicting"} version`} submit={() => resolve(rev)}>
                  <p>This discards the other versions, here and in every store that syncs.</p>
                </Action>
              )}
            </div>
            {json ? <Code text={indentJson(json)} other={indentJson(versions[i === 0 ? 1 : 0].json)} /> : <Empty title="Deleted" />}
          </div>
        ))}
      </div>
    </Card>
  );
}

export function Conflicts() {
  const all = useLoad(() => mainApi.call<{ conflicts: Conflict[]; more: boolean }>("store/conflicts"), [], 5000);
  return (
    <Await value={all}>
      {({ conflicts, more }) => (
        <>
          {conflicts.length === 0 && (
            <div class="card">
              <Empty title="No conflicts">If two stores change a document concurrently, both versions appear here.</Empty>
            </div>
          )}
          {conflicts.map((conflict) => (
            <Versions key={`${conflict.collection} ${conflict.label}`} conflict={conflict} onDone={all.reload} />
          ))}
          {more && <p class="muted">Further conflicts appear as you resolve these.</p>}
        </>
      )}
    </Await>
  );
}
