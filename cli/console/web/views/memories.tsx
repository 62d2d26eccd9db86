// What an agent remembers, and what it would recall. The store's replies are canonical Extended JSON.
import { useState } from "preact/hooks";
import { mainApi } from "../api";
import { ago, count } from "../format";
import { useDebounced, useLoad } from "../hooks";
import { Action, Await, Badge, Card, Empty, Pager, Search, Tile } from "../widgets";

type BsonNumber = Record<string, string>;
interface BsonDate {
  $date: BsonNumber;
}
interface Link {
  type: string;
  to?: unknown;
  from?: unknown;
  reason?: string;
}
interface Memory {
  id: unknown;
  text: string;
  at: BsonDate;
  tier: string;
  importance: BsonNumber;
  trust: BsonNumber;
  uses: BsonNumber;
  links: Link[];
  why?: string;
  supersededBy?: unknown;
  // Imported documents may have any type in these.
  user?: unknown;
  agent?: unknown;
  tags?: unknown;
}
interface Results {
  results: Memory[];
  more?: boolean;
}
interface Summary {
  count: BsonNumber;
  contradicted: BsonNumber;
  tiers: Record<string, BsonNumber>;
  users: { name: string }[];
}

const PAGE_SIZE = 25;
const number = (value: BsonNumber) => Number(Object.values(value)[0]);
const idOf = (memory: Memory) => JSON.stringify(memory.id);

function Labels({ memory: { user, agent, tags, tier, links, supersededBy, at } }: { memory: Memory }) {
  return (
    <span class="row wrap">
      <Badge tone="accent">{tier}</Badge>
      {[user, agent, tags].flat().map((label) => typeof label === "string" && <Badge>{label}</Badge>)}
      {links.some(({ type }) => type === "contradicts") && <Badge tone="warn">contradicted</Badge>}
      {supersededBy !== undefined && <Badge tone="warn">superseded</Badge>}
      <small>{ago(number(at.$date))}</small>
    </span>
  );
}

async function readContext({ id, links }: Memory) {
  const { versions } = await mainApi.call<{ versions: { op: string; time: BsonDate; text?: string }[] }>("store/memoryHistory", { id });
  const linked = await Promise.all(
    links.map(async (link) => {
      const { results } = await mainApi.call<Results>("store/searchMemories", { filter: { _id: link.to ?? link.from } });
      return { ...link, text: results.at(0)?.text };
    }),
  );
  return { versions, linked };
}

function Detail({ memory, onForgotten }: { memory: Memory; onForgotten(): void }) {
  const context = useLoad(() => readContext(memory), [memory]);
  const forget = () => mainApi.call("store/forget", { id: memory.id }).then(onForgotten);
  return (
    <Card
      title="Memory"
      actions={
        <Action verb="Forget" title="Forget this memory" danger submit={forget}>
          <p>{memory.text}</p>
        </Action>
      }
    >
      <div class="body stack">
        <p class="prose">{memory.text}</p>
        <dl>
          <div>
            <dt>Importance</dt>
            <dd>{number(memory.importance)}</dd>
          </div>
          <div>
            <dt>Trust</dt>
            <dd>{number(memory.trust)}</dd>
          </div>
          <div>
            <dt>Uses</dt>
            <dd>{number(memory.uses)}</dd>
          </div>
          <div>
            <dt>ID</dt>
            <dd class="mono">{typeof memory.id === "string" ? memory.id : idOf(memory)}</dd>
          </div>
        </dl>
      </div>
      <Await value={context}>
        {({ linked, versions }) => (
          <>
            {linked.length > 0 && <h3 class="section">Links</h3>}
            {linked.map(({ type, reason, text, to }) => (
              <div class="body">
                {text}
                <small>
                  {to === undefined ? "incoming" : "outgoing"}: {type}
                  {reason && ` (${reason})`}
                </small>
              </div>
            ))}
            <h3 class="section">History</h3>
            {versions.map(({ op, time, text }) => (
              <div class="body">
                {text ?? op}
                <small>{ago(number(time.$date))}</small>
              </div>
            ))}
          </>
        )}
      </Await>
    </Card>
  );
}

function Browser({ query, user, onChange }: { query: string; user?: string; onChange(): void }) {
  const [page, setPage] = useState(0);
  const [selected, select] = useState<Memory>();
  const request = { user, limit: PAGE_SIZE, ...(query ? { query } : { skip: page * PAGE_SIZE }) };
  const found = useLoad(() => mainApi.call<Results>(query ? "store/recall" : "store/searchMemories", request), [page], 5000);
  function onForgotten() {
    select(undefined);
    found.reload();
    onChange();
  }
  const row = (memory: Memory) => (
    <button
      key={idOf(memory)}
      class="memory"
      data-row
      aria-current={selected && idOf(selected) === idOf(memory)}
      onClick={() => select(memory)}
    >
      <span class="clip">{memory.text.slice(0, 300).replace(/\s+/g, " ")}</span>
      <Labels memory={memory} />
      {memory.why && <small>{memory.why}</small>}
    </button>
  );
  return (
    <div class="halves">
      <Card title={query ? "What an agent would recall" : "Newest first"}>
        <Await value={found}>
          {({ results }) => (results.length > 0 ? <div class="list tall">{results.map(row)}</div> : <Empty title="No memories found" />)}
        </Await>
        <Pager page={page} hasMore={!!found.data?.more} onPage={setPage} />
      </Card>
      {selected && <Detail memory={selected} onForgotten={onForgotten} />}
    </div>
  );
}

export function Memories() {
  const [typed, setTyped] = useState("");
  const [user, setUser] = useState("");
  const query = useDebounced(typed.trim());
  const { data: summary, reload } = useLoad(() => mainApi.call<Summary>("store/memorySummary"), [], 60_000);
  const { count: all, tiers, contradicted, users = [] } = summary ?? {};
  const totals = {
    Memories: all,
    Working: tiers?.working,
    "Long-term": tiers?.["long-term"],
    Archive: tiers?.archive,
    Contradicted: contradicted,
  };
  return (
    <>
      <div class="tiles">
        {Object.entries(totals).map(([label, total]) => (
          <Tile label={label} value={total ? count(number(total)) : "–"} />
        ))}
      </div>
      <div class="row">
        <Search label="Ask a question" value={typed} onInput={setTyped} />
        <select aria-label="User" value={user} onChange={(event) => setUser(event.currentTarget.value)}>
          <option value="">All users</option>
          {users.map(({ name }) => (
            <option value={name}>{name}</option>
          ))}
        </select>
      </div>
      <Browser key={`${user}\n${query}`} query={query} user={user || undefined} onChange={reload} />
    </>
  );
}
