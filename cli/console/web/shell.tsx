// The frame around every view: navigation, the keyspace and the cluster's health.
import type { FunctionComponent } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Api, ifUnsupported, mainApi, type Session } from "./api";
import { type Cluster, loadCatalog, loadCluster } from "./cluster";
import { badgeOf, loadHealth } from "./health";
import { AppContext, currentRoute, link, useApp, useEvent, useLoad } from "./hooks";
import { Shortcuts } from "./keyboard";
import { Backups } from "./views/backups";
import { Conflicts } from "./views/conflicts";
import { Keys } from "./views/keys";
import { Leases } from "./views/leases";
import { Memories } from "./views/memories";
import { Overview } from "./views/overview";
import { Partitions } from "./views/partitions";
import { Outbox, Tables, Timers } from "./views/service";
import { Top } from "./views/top";
import { Usage } from "./views/usage";
import { Users } from "./views/users";
import { Badge, Failure, Icon, type IconName, Notice } from "./widgets";

interface Page {
  name: IconName;
  title: string;
  needs: "cluster" | "kv" | "service" | "store";
  View: FunctionComponent;
}

const PAGES: Page[] = [
  { name: "overview", title: "Overview", needs: "cluster", View: Overview },
  { name: "keys", title: "Keys", needs: "kv", View: Keys },
  { name: "usage", title: "Largest prefixes", needs: "kv", View: Usage },
  { name: "leases", title: "Leases", needs: "kv", View: Leases },
  { name: "users", title: "Users", needs: "kv", View: Users },
  { name: "partitions", title: "Partitions", needs: "kv", View: Partitions },
  { name: "tables", title: "Tables", needs: "service", View: Tables },
  { name: "timers", title: "Timers", needs: "service", View: Timers },
  { name: "outbox", title: "Outbox", needs: "service", View: Outbox },
  { name: "top", title: "Load", needs: "cluster", View: Top },
  { name: "backups", title: "Backups", needs: "cluster", View: Backups },
  { name: "memories", title: "Memories", needs: "store", View: Memories },
  { name: "conflicts", title: "Conflicts", needs: "store", View: Conflicts },
];

function toggleTheme() {
  const root = document.documentElement;
  const isDark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = isDark ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

function Sidebar({ pages, current, onLogOut }: { pages: Page[]; current: Page; onLogOut(): void }) {
  const { user } = useApp().session;
  return (
    <aside>
      <div class="brand">
        <img src="icon.svg" alt="" />
        Lockstep
      </div>
      <nav>
        {pages.map(({ name, title }, i) => (
          <a key={name} href={link(name)} data-key={(i + 1) % 10} aria-current={name === current.name && "page"}>
            <Icon name={name} />
            {title}
            <kbd aria-hidden="true">{(i + 1) % 10}</kbd>
          </a>
        ))}
      </nav>
      <Shortcuts />
      <button data-key="t" onClick={toggleTheme}>
        Theme<kbd aria-hidden="true">t</kbd>
      </button>
      <button onClick={onLogOut}>Log out {user}</button>
    </aside>
  );
}

function KeyspacePicker({ page }: { page: string }) {
  const { keyspace } = useApp().api;
  const { data } = useLoad(() => loadCatalog().catch(ifUnsupported), [], 30_000);
  const names = new Set(["", ...(data?.groups.filter((group) => group.port_offset).map((group) => group.keyspace) ?? []), keyspace]);
  if (names.size === 1) return null;
  return (
    <label class="row muted">
      Keyspace
      <select value={keyspace} onChange={(event) => location.assign(link(page, { keyspace: event.currentTarget.value }))}>
        {[...names].map((name) => (
          <option value={name}>{name || "main"}</option>
        ))}
      </select>
    </label>
  );
}

function Outage({ cluster: { newest, leader, members, probes } }: { cluster: Cluster }) {
  if (leader) return null;
  if (!newest) {
    const isLeaderless = probes.some(({ error }) => error?.includes("no leader"));
    return (
      <Notice title={isLeaderless ? "The cluster has no leader" : "No member is reachable"}>
        Start the missing members, or check <code>--endpoints</code> and the TLS options. The console keeps trying.
        {probes.map(({ endpoint, error }) => (
          <div class="mono">
            {endpoint}: {error}
          </div>
        ))}
      </Notice>
    );
  }
  const voters = members.filter((member) => !member.isLearner);
  const up = voters.filter((member) => member.status).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  return (
    <Notice title={up < quorum ? "The cluster has lost its quorum" : "The cluster has no leader"}>
      Reachable voters: {up} of {voters.length}; a quorum is {quorum}. Writes fail, and the data shown may be stale.{" "}
      {up < quorum
        ? "Restart the missing members. If they are lost, see “Backup and recovery” in the manual."
        : "If this lasts, check the network between the members."}
    </Notice>
  );
}

export function Shell({ session, onLogOut }: { session: Session; onLogOut(): void }) {
  const [{ page: name, params }, setRoute] = useState(currentRoute);
  useEvent("hashchange", () => setRoute(currentRoute()));
  const keyspace = params.get("keyspace") ?? "";
  const api = useMemo(() => new Api(keyspace), [keyspace]);
  const { data: cluster, error } = useLoad(async () => (session.cluster ? loadCluster(api) : undefined), [api], 2000);
  // The server finds a keyspace through main, so it must keep track of main's members too.
  useLoad(async () => keyspace && loadCluster(mainApi), [api], 5000);
  // An assessment wakes every Raft group, so it runs rarely, and at once when a member's status changes.
  const seen = cluster && JSON.stringify([cluster.alarms, cluster.members.map(({ status }) => status?.leader)]);
  const { data: health } = useLoad(async () => (seen ? loadHealth() : undefined), [seen], 10_000);
  const badge = cluster && badgeOf(cluster, health);
  const has = { ...session, kv: session.cluster && !cluster?.service, service: !!cluster?.service && cluster.service !== "hub" };
  const pages = PAGES.filter(({ needs }) => has[needs]);
  const page = pages.find((one) => one.name === name) ?? pages[0];
  useEffect(() => void (document.title = `${page.title} · Lockstep`), [page]);
  return (
    <AppContext.Provider value={{ api, session, params, cluster, health, serializable: !!cluster && !cluster.leader }}>
      <Sidebar pages={pages} current={page} onLogOut={onLogOut} />
      <main>
        <header class="row">
          <h1 class="grow">{page.title}</h1>
          {has.kv && page.needs !== "store" && <KeyspacePicker page={page.name} />}
          {session.read_only && <Badge>Read-only</Badge>}
          {badge && !error && (
            <a href={link("overview")} class={`badge dot ${badge.tone}`}>
              {badge.label}
            </a>
          )}
        </header>
        {page.needs !== "store" && (error ? <Failure error={error} /> : cluster && <Outage cluster={cluster} />)}
        <page.View key={keyspace} />
      </main>
    </AppContext.Provider>
  );
}
