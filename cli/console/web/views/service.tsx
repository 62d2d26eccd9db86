// The tables, timers and outboxes of a typed service.
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import { type Api, hasStatus } from "../api";
import { count, duration } from "../format";
import { link, useApp, useDebounced, useLoad } from "../hooks";
import { Action, Await, Badge, Card, Empty, Pager, Search, Table } from "../widgets";

interface Question {
  subject: "tables" | "rows" | "timers" | "messages" | "dead" | "slots" | "migrations";
  name?: string;
  key?: string[];
}
interface Listed<T> {
  items: (T & { slot?: number })[];
  next_token: string;
}
interface Message {
  id: string;
  outbox?: string;
  inbox?: string;
  state: string;
  failures: number;
  error?: string;
  message: unknown;
}

const CHARS_IN_LINE = 120;
const CHARS_UNFOLDED = 100_000;

/** Skips the empty pages of groups that have nothing to show. */
async function inspect<T>(api: Api, question: Question, token = ""): Promise<Listed<T>> {
  for (;;) {
    const page = await api.call<Listed<T>>("inspect", { ...question, token });
    if (page.items.length > 0 || !page.next_token) return page;
    token = page.next_token;
  }
}

function Json({ value }: { value: unknown }) {
  const [isOpen, setOpen] = useState(false);
  const line = JSON.stringify(value);
  if (line.length <= CHARS_IN_LINE) return <span class="mono">{line}</span>;
  const whole = isOpen ? JSON.stringify(value, null, 2) : "";
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary class="mono">{line.slice(0, CHARS_IN_LINE)}…</summary>
      <pre>{whole.length > CHARS_UNFOLDED ? whole.slice(0, CHARS_UNFOLDED) + "\n… The command line prints the rest." : whole}</pre>
    </details>
  );
}

interface ListingProps<T> {
  title: string;
  question: Question;
  columns: string[];
  /** Without it, an empty listing is left out. */
  emptyText?: string;
  cells(item: T, reload: () => void): Children[];
}

function Listing<T>({ title, question, columns, emptyText, cells }: ListingProps<T>) {
  const { api } = useApp();
  const [tokens, setTokens] = useState([""]);
  const found = useLoad(() => inspect<T>(api, question, tokens.at(-1)), [tokens], 5000);
  if (!emptyText && !found.data?.items.length) return null;
  if (hasStatus(found.error, 501)) return <Empty title="Not a typed service">Only a typed service shows its data here.</Empty>;
  const next = found.data?.next_token ?? "";
  const hasSlots = found.data?.items[0]?.slot !== undefined;
  return (
    <Card title={title}>
      <Await value={found}>
        {({ items }) =>
          items.length === 0 ? (
            <Empty title={emptyText!} />
          ) : (
            <Table columns={hasSlots ? ["Slot", ...columns] : columns}>
              {items.map((item, i) => (
                <tr key={i}>
                  {hasSlots && <td class="nowrap">{item.slot || "main"}</td>}
                  {cells(item, found.reload).map((cell) => (
                    <td>{cell}</td>
                  ))}
                </tr>
              ))}
            </Table>
          )
        }
      </Await>
      <Pager
        page={tokens.length - 1}
        hasMore={!!next}
        onPage={(page) => setTokens(page < tokens.length ? tokens.slice(0, page + 1) : [...tokens, next])}
      />
    </Card>
  );
}

const Problem = ({ error }: { error?: string }) => (error ? <div class="muted">{error}</div> : null);

function Rows({ table }: { table: string }) {
  const [typed, setTyped] = useState("");
  const filter = useDebounced(typed.trim());
  const key = (filter.match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replace(/^"(.*)"$/, "$1"));
  return (
    <>
      <Search label="Key, or its first elements with spaces between them" value={typed} onInput={setTyped} />
      <Listing<{ key: unknown; value: unknown }>
        key={filter}
        title={`Rows of ${table}`}
        question={{ subject: "rows", name: table, key }}
        columns={["Key", "Value"]}
        emptyText="No rows"
        cells={(row) => [<Json value={row.key} />, <Json value={row.value} />]}
      />
    </>
  );
}

export function Tables() {
  const table = useApp().params.get("table");
  if (table) return <Rows key={table} table={table} />;
  return (
    <>
      <Listing<{ migration: string; rows: number; error?: string }>
        title="Migrations"
        question={{ subject: "migrations" }}
        columns={["Migration", "Rows done", "Error"]}
        cells={({ migration, rows, error }) => [migration, count(rows), error]}
      />
      <Listing<{ table: string; key: string; value: string }>
        title="Tables"
        question={{ subject: "tables" }}
        columns={["Table", "Key", "Value"]}
        emptyText="No tables"
        cells={(one) => [
          <a data-row href={link("tables", { table: one.table })}>
            {one.table}
          </a>,
          <span class="mono">{one.key}</span>,
          <span class="mono">{one.value}</span>,
        ]}
      />
      <Listing<{ replicas: string[]; preferred_leader: string; is_moving: boolean }>
        title="Slots"
        question={{ subject: "slots" }}
        columns={["Replicas", "Preferred leader", ""]}
        cells={(slot) => [slot.replicas.join(", "), slot.preferred_leader, slot.is_moving && <Badge tone="warn">Moving</Badge>]}
      />
    </>
  );
}

export function Timers() {
  return (
    <Listing<{ timer: string; key: unknown; at?: string; after_ms?: number; every_ms?: number; error?: string }>
      title="Timers that are set"
      question={{ subject: "timers" }}
      columns={["Timer", "Key", "Due", "Period"]}
      emptyText="No timers"
      cells={({ timer, key, at, after_ms = 0, every_ms, error }) => [
        <>
          {timer} {error && <Badge tone="bad">Failing</Badge>}
          <Problem error={error} />
        </>,
        <Json value={key} />,
        at ?? `in ${duration(after_ms / 1000)}`,
        every_ms ? `${count(every_ms)} ms` : "–",
      ]}
    />
  );
}

function Resolution({ id, onDone }: { id: string; onDone(): void }) {
  const { api } = useApp();
  const resolve = (drops: boolean) => api.call("resolve-message", { id, drops }).then(onDone);
  return (
    <div class="row end">
      <Action verb="Retry" title={`Retry message ${id}`} submit={() => resolve(false)}>
        <p>The service tries it again now.</p>
      </Action>
      <Action verb="Drop" title={`Drop message ${id}`} danger submit={() => resolve(true)}>
        <p>The service gives it up permanently. An earlier attempt may have reached the receiver.</p>
      </Action>
    </div>
  );
}

export function Outbox() {
  return (
    <Listing<Message>
      title="Undelivered messages"
      question={{ subject: "messages" }}
      columns={["ID", "Outbox", "State", "Message", ""]}
      emptyText="No messages"
      cells={({ id, outbox, inbox, state, failures, error, message }, reload) => [
        <span class="mono nowrap">{id}</span>,
        outbox ?? `inbox ${inbox}`,
        <>
          <Badge tone={state === "dead" ? "bad" : state === "paused" ? "warn" : "plain"}>{state.replaceAll("_", " ")}</Badge>
          <Problem error={error && `Failure ${failures}: ${error}`} />
        </>,
        <Json value={message} />,
        (state === "dead" || state === "paused") && <Resolution id={id} onDone={reload} />,
      ]}
    />
  );
}
