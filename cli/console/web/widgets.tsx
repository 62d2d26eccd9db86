// The parts that the views are made of.
import type { ComponentChildren as Children } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "./api";
import { type Bytes, escapeBytes } from "./bytes";
import type { Tone } from "./cluster";
import { type Loaded, prefixLink, useAction, useApp } from "./hooks";

const ICONS = {
  overview: "M2 12h5l3-8 4 16 3-8h5",
  keys: "M12 12a4.5 4.5 0 1 1-9 0 4.5 4.5 0 0 1 9 0h9v4M17 12v3",
  usage: "M4 6h16M4 12h11M4 18h5",
  top: "M4 18a9 9 0 1 1 16 0M12 14l4-5",
  leases: "M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0M12 7v5l3 2",
  users: "M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M4 21c1-7 15-7 16 0",
  partitions: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
  backups: "M3 4h18v5H3zM5 9v11h14V9M10 13h4",
  memories: "M6 3h12v18l-6-5-6 5z",
  conflicts: "M12 21v-8L5 5M12 13l7-8M4 9V4h5M20 9V4h-5",
  tables: "M3 5h18v14H3zM3 10h18M9 10v9",
  timers: "M20 13a8 8 0 1 1-16 0 8 8 0 0 1 16 0M12 9v4M9 2h6",
  outbox: "M3 14v6h18v-6M12 15V4M7 9l5-5 5 5",
  folder: "M3 5h6l2 3h10v11H3z",
};
export type IconName = keyof typeof ICONS;

export const Icon = ({ name }: { name: IconName }) => (
  <svg class={`icon ${name}-icon`} viewBox="0 0 24 24" aria-hidden="true">
    <path d={ICONS[name]} />
  </svg>
);
export const Badge = ({ tone = "plain", children }: { tone?: Tone; children: Children }) => <span class={`badge ${tone}`}>{children}</span>;
export const Bar = ({ share }: { share: number }) => (
  <div class="bar">
    <div style={{ width: `${Math.min(1, share || 0) * 100}%` }} />
  </div>
);
export const Empty = ({ title, children }: { title: string; children?: Children }) => (
  <div class="empty">
    <h3>{title}</h3>
    {children}
  </div>
);

export function Card({ title, actions, children }: { title: Children; actions?: Children; children: Children }) {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        <div class="row">{actions}</div>
      </header>
      {children}
    </section>
  );
}

export function Tile({ label, value, children }: { label: string; value: string; children?: Children }) {
  return (
    <section class="card tile" aria-label={label}>
      <h2>{label}</h2>
      <strong>{value}</strong>
      {children}
    </section>
  );
}

/** The headings in `numeric` are aligned to the right. */
export function Table({ columns, numeric = [], children }: { columns: string[]; numeric?: string[]; children: Children }) {
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map((name) => (
              <th class={numeric.includes(name) ? "number" : ""}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

export function Notice({ tone = "bad", title, children }: { tone?: Tone; title: string; children?: Children }) {
  return (
    <div class={`notice ${tone}`} role="alert">
      <strong>{title}</strong>
      <div>{children}</div>
    </div>
  );
}

const FAILURES: Record<number, string> = {
  0: "The console does not respond",
  401: "Not logged in",
  403: "You do not have permission for this",
  501: "This service does not have this feature",
  503: "The cluster is unavailable",
};

export function Failure({ error }: { error?: Error }) {
  if (!error) return null;
  const message =
    error.message === "etcdserver: permission denied"
      ? "Ask an administrator for a role that allows it, or log in as another user."
      : error.message;
  return (
    <Notice title={(error instanceof ApiError && FAILURES[error.status]) || "The request failed"}>
      {message.replace("etcdserver: ", "")}
    </Notice>
  );
}

/** Shows the data once it is there. After an error, the last data stays below the message. */
export function Await<T>({ value: { data, error }, children }: { value: Loaded<T>; children: (data: T) => Children }) {
  return (
    <>
      <Failure error={error} />
      {data !== undefined
        ? children(data)
        : !error && (
            <div class="empty loading" role="status">
              Loading…
            </div>
          )}
    </>
  );
}

export function Search({ label, value, onInput }: { label: string; value: string; onInput(value: string): void }) {
  return (
    <input
      type="search"
      data-key="/"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      value={value}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  );
}

export function Pager({ page, hasMore, onPage }: { page: number; hasMore: boolean; onPage(page: number): void }) {
  if (page === 0 && !hasMore) return null;
  return (
    <footer class="row">
      <span class="muted grow">Page {page + 1}</span>
      <button disabled={page === 0} onClick={() => onPage(page - 1)}>
        Previous
      </button>
      <button disabled={!hasMore} onClick={() => onPage(page + 1)}>
        Next
      </button>
    </footer>
  );
}

export function Breadcrumbs({ prefix, page }: { prefix: Bytes; page: string }) {
  const parts = ["", ...(prefix.match(/^\/[^/]*\/?|[^/]*\/|[^/]+/g) ?? [])];
  const crumb = (part: Bytes, i: number) => (
    <a href={prefixLink(parts.slice(0, i + 1).join(""), page)} data-key={i === parts.length - 2 ? "u" : undefined}>
      {escapeBytes(part) || "All keys"}
    </a>
  );
  return <span class="crumbs">{parts.map(crumb)}</span>;
}

export function Dialog({ title, onClose, children }: { title: string; onClose(): void; children: Children }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    element.showModal();
    return () => element.close(); // returns the focus
  }, []);
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <h2>{title}</h2>
      {children}
    </dialog>
  );
}

interface FormProps {
  verb: string;
  danger?: boolean;
  submit(fields: Record<string, string>): Promise<unknown>;
  children?: Children;
}

/** Keeps its input and shows the error if `submit` fails. */
export function Form({ verb, danger, submit, onCancel, children }: FormProps & { onCancel?(): void }) {
  const { run, busy, error } = useAction();
  function onSubmit(event: Event) {
    event.preventDefault();
    run(() => submit(Object.fromEntries(new FormData(event.target as HTMLFormElement)) as Record<string, string>));
  }
  return (
    <form
      onSubmit={onSubmit}
      onKeyDown={(event) =>
        event.key === "Enter" && !event.repeat && (event.ctrlKey || event.metaKey) && event.currentTarget.requestSubmit()
      }
    >
      {children}
      <Failure error={error} />
      <div class="row end">
        {onCancel && (
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        )}
        <button class={danger ? "destructive" : "primary"} disabled={busy}>
          {verb}
        </button>
      </div>
    </form>
  );
}

/** A button for a change, which asks first. The dialog acts on the data as it was at the click, even if the page refreshes behind it. */
export function Action(props: FormProps & { title: string; label?: string }) {
  const [open, setOpen] = useState<typeof props>();
  const close = () => setOpen(undefined);
  if (useApp().session.read_only) return null;
  return (
    <>
      <button class={props.danger ? "danger" : ""} aria-label={props.title} onClick={() => setOpen(props)}>
        {props.label ?? props.verb}
      </button>
      {open && (
        <Dialog title={open.title} onClose={close}>
          <Form {...open} submit={(fields) => open.submit(fields).then(close)} onCancel={close} />
        </Dialog>
      )}
    </>
  );
}

/** Text, with the lines marked that `other` lacks. */
export function Code({ text, other }: { text: string; other?: string }) {
  const lines = text.split("\n");
  if (other === undefined || lines.length > 2000) return <pre tabIndex={0}>{text}</pre>;
  const bare = (line: string) => line.replace(/,$/, "");
  const shared = new Set(other.split("\n").map(bare));
  return <pre tabIndex={0}>{lines.map((line) => (shared.has(bare(line)) ? line + "\n" : <mark>{line + "\n"}</mark>))}</pre>;
}
