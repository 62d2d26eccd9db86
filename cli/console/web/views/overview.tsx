// Members, leader, lag, rates and alarms, for any service.
import { applied, type Cluster, type Member } from "../cluster";
import { count, duration, hex, plural, size } from "../format";
import { useApp, useLoad } from "../hooks";
import { loadMetrics, type Metrics, type Point } from "../metrics";
import { Badge, Bar, Card, Notice, Table, Tile } from "../widgets";

const LAG_WARNING = 1000;
const rate = (value: number) => `${value < 10 ? value.toFixed(1) : count(value)} /s`;

function Chart({ label, points, field, format }: { label: string; points: Point[]; field: keyof Point; format(value: number): string }) {
  const known = points.filter((point) => point[field] !== undefined);
  const peak = Math.max(0, ...known.map((point) => point[field]!));
  const span = known.length > 1 ? known.at(-1)!.time - known[0].time : 0;
  const line = known.map((point) => `${(100 * (point.time - known[0].time)) / span},${39 - (34 * point[field]!) / (peak || 1)}`).join(" ");
  const current = points.at(-1)?.[field];
  return (
    <Tile label={label} value={current === undefined ? "–" : format(current)}>
      <svg class="chart" viewBox="0 0 100 40" preserveAspectRatio="none" aria-hidden="true">
        {span > 0 && (
          <>
            <polygon points={`0,40 ${line} 100,40`} />
            <polyline points={line} />
          </>
        )}
      </svg>
      <small>{span > 0 ? `Peak ${format(peak)} over ${duration(span / 1000)}` : "Waiting for samples"}</small>
    </Tile>
  );
}

function Role({ member, cluster }: { member: Member; cluster: Cluster }) {
  if (!member.status) return <Badge tone="bad">Unreachable</Badge>;
  if (!member.status.leader) return <Badge tone="warn">No leader</Badge>;
  return member === cluster.leader ? <Badge tone="accent">Leader</Badge> : <Badge>{member.isLearner ? "Learner" : "Follower"}</Badge>;
}

function MemberRow({ member, cluster, metrics }: { member: Member; cluster: Cluster; metrics?: Metrics }) {
  const samples = metrics?.byEndpoint[member.endpoint] ?? {};
  const lag = applied(cluster.newest) - applied(member.status);
  const cell = (value: number | undefined, format: (value: number) => string) => (
    <td class="number">{value === undefined ? "–" : format(value)}</td>
  );
  return (
    <tr>
      <td>
        <strong>{member.name}</strong>
        <small class="mono">{hex(member.ID)}</small>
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
  const voters = members.filter((member) => !member.isLearner);
  const spare = voters.filter((member) => member.status?.leader).length - Math.floor(voters.length / 2) - 1;
  const samples = Object.values(metrics?.byEndpoint ?? {})[0] ?? {};
  const { etcd_server_quota_backend_bytes: quota = 0, etcd_debugging_mvcc_keys_total: keys } = samples;
  const bytes = Math.max(...members.map((member) => Number(member.status?.dbSize ?? 0)));
  return (
    <div class="tiles">
      <Tile label="Members up" value={`${members.filter((member) => member.status).length} of ${members.length}`}>
        <small>
          {spare > 0 ? `Tolerates ${plural(spare, "failure")}` : spare === 0 ? "Tolerates no failure" : "No quorum is reachable"}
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
  const { api } = useApp();
  const { data: metrics } = useLoad<Metrics>((before) => loadMetrics(api, before), [], 2000);
  const points = metrics?.points ?? [];
  const numeric = ["Lag", "Data", "Disk free", "Memory", "Uptime", cluster.service ? "Version" : "API"];
  return (
    <>
      {cluster.alarms.map((alarm) => (
        <Notice tone="warn" title="Alarm">
          {alarm}
        </Notice>
      ))}
      <Summary cluster={cluster} metrics={metrics} />
      {cluster.leader && (
        <div class="tiles">
          <Chart label="Requests" points={points} field="requests" format={rate} />
          <Chart label="Commits" points={points} field="commits" format={rate} />
          {!cluster.service && <Chart label="Mean fsync" points={points} field="fsyncMs" format={(ms) => `${ms.toFixed(1)} ms`} />}
        </div>
      )}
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
