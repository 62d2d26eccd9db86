// Members, leader, lag, rates and findings, for any service.
import { ifUnsupported } from "../api";
import { Chart } from "../chart";
import { applied, type Cluster, type Member } from "../cluster";
import { count, duration, hex, millis, plural, rate, size } from "../format";
import { Findings } from "../health";
import { useApp, useLoad } from "../hooks";
import { loadHistory, loadMetrics, type Metrics } from "../metrics";
import { Badge, Bar, Card, Table, Tile } from "../widgets";

const LAG_WARNING = 1000;

function Role({ member, cluster }: { member: Member; cluster: Cluster }) {
  if (!member.status) return <Badge tone="bad">Unreachable</Badge>;
  if (!member.status.leader) return <Badge tone="warn">No leader</Badge>;
  return member === cluster.leader ? <Badge tone="accent">Leader</Badge> : <Badge>{member.isLearner ? "Learner" : "Follower"}</Badge>;
}

function MemberRow({ member, cluster, metrics }: { member: Member; cluster: Cluster; metrics?: Metrics }) {
  const samples = metrics?.byEndpoint[member.endpoint] ?? {};
  const node = useApp().health?.nodes.find(({ id }) => id === hex(member.ID));
  const lag = applied(cluster.newest) - applied(member.status);
  const cell = (value: number | undefined, format: (value: number) => string) => (
    <td class="number">{value === undefined ? "–" : format(value)}</td>
  );
  return (
    <tr>
      <td>
        <strong>{member.name}</strong>
        <small class="mono">{hex(member.ID)}</small>
        {node?.release && <small>{[node.release, node.zone && `zone ${node.zone}`].filter(Boolean).join(", ")}</small>}
      </td>
      <td>
        <Role member={member} cluster={cluster} />
      </td>
      <td class="mono nowrap">{member.endpoint.replace(/^https?:\/\//, "")}</td>
      {!member.status ? (
        <td colSpan={6} class="muted">
          {member.error}
        </td>
      ) : (
        <>
          <td class="number">{lag >= LAG_WARNING ? <Badge tone="warn">{count(lag)}</Badge> : count(lag)}</td>
          <td class="number">{size(member.status.dbSize)}</td>
          {cell(samples.lockstep_disk_free_bytes, size)}
          {cell(samples.process_resident_memory_bytes, size)}
          {cell(samples.process_start_time_seconds, (start) => duration(Date.now() / 1000 - start))}
          <td class="number">{member.status.version}</td>
        </>
      )}
    </tr>
  );
}

function Summary({ cluster: { members, leader, newest, service }, metrics }: { cluster: Cluster; metrics?: Metrics }) {
  const canLose = useApp().health?.can_lose;
  const samples = Object.values(metrics?.byEndpoint ?? {})[0] ?? {};
  const { etcd_server_quota_backend_bytes: quota = 0, etcd_debugging_mvcc_keys_total: keys } = samples;
  const bytes = Math.max(...members.map((member) => Number(member.status?.dbSize ?? 0)));
  return (
    <div class="tiles">
      <Tile label="Members up" value={`${members.filter((member) => member.status).length} of ${members.length}`}>
        <small title={canLose?.text}>
          {!canLose ? "Tolerance unknown" : canLose.nodes > 0 ? `Tolerates ${plural(canLose.nodes, "failure")}` : "Tolerates no failure"}
        </small>
      </Tile>
      <Tile label="Leader" value={leader?.name ?? "None"}>
        <small>Term {count(newest?.raftTerm)}</small>
      </Tile>
      {service ? (
        <Tile label="Service" value={service}>
          <small>Applied index {count(applied(newest))}</small>
        </Tile>
      ) : (
        <Tile label="Keys" value={keys === undefined ? "–" : count(keys)}>
          <small>Revision {count(newest?.header?.revision)}</small>
        </Tile>
      )}
      <Tile label="Data" value={size(bytes)}>
        {quota > 0 ? (
          <small class="row">
            <Bar share={bytes / quota} />
            of {size(quota)}
          </small>
        ) : (
          <small>On the largest member</small>
        )}
      </Tile>
    </div>
  );
}

function Dashboard({ cluster }: { cluster: Cluster }) {
  const { api, health } = useApp();
  const { data: metrics } = useLoad<Metrics>((before) => loadMetrics(api, before), [], 2000);
  const { data: history } = useLoad(() => loadHistory(api).catch(ifUnsupported), [], 2000);
  const points = (history ?? metrics)?.points ?? [];
  const numeric = ["Lag", "Data", "Disk free", "Memory", "Uptime", cluster.service ? "Version" : "API"];
  return (
    <>
      <Findings cluster={cluster} health={health} />
      <Summary cluster={cluster} metrics={metrics} />
      {cluster.leader && (
        <div class="tiles">
          <Chart label="Requests" points={points} field="requests" format={rate} />
          <Chart label="Commits" points={points} field="commits" format={rate} />
          {(history || !cluster.service) && <Chart label="Mean fsync" points={points} field="fsyncMs" format={millis} />}
        </div>
      )}
      {cluster.leader && !!history?.missing.length && <small>The charts lack the requests of {history.missing.join(", ")}.</small>}
      <Card
        title="Members"
        actions={
          <small>
            Cluster <span class="mono">{hex(cluster.newest?.header?.cluster_id)}</span>
          </small>
        }
      >
        <Table columns={["Member", "Role", "Endpoint", ...numeric]} numeric={numeric}>
          {cluster.members.map((member) => (
            <MemberRow key={member.ID} member={member} cluster={cluster} metrics={metrics} />
          ))}
        </Table>
      </Card>
    </>
  );
}

export function Overview() {
  const { cluster } = useApp();
  return cluster?.newest && cluster.members.length > 0 ? <Dashboard cluster={cluster} /> : null;
}
