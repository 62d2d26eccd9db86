// Backup schedules and their results, and the last snapshot of each keyspace.
import { mainApi } from "../api";
import { ago, duration, size } from "../format";
import { useApp, useLoad } from "../hooks";
import { Await, Badge, Card, Empty, Notice, Table } from "../widgets";

interface Schedule {
  name: string;
  every_seconds: number;
  keep: number;
  kept: number;
  url: string;
  encrypted: boolean;
  running: boolean;
  stale: boolean;
  last_success: number;
  last_backup: string;
  last_bytes: number;
  error: string;
}
interface Report {
  member: string;
  leader: string;
  backups?: Schedule[];
}

async function readSchedules() {
  const reports = (await mainApi.call<string[]>("reports")).map((text): Report => JSON.parse(text));
  const leaders = reports.find((report) => report.member === report.leader);
  return { schedules: (leaders ?? reports.at(0))?.backups ?? [], isCurrent: !!leaders };
}

async function readSnapshots(): Promise<{ keyspace: string; time: string; bytes_sent: number }[]> {
  const prefix = "_/backups/";
  const { rows = [] } = await mainApi.call<{ rows?: { key: string; value: string }[] }>("lockstep.admin.v1.Admin/List", { prefix });
  return rows
    .filter(({ key }) => !key.includes("/", prefix.length))
    .map(({ key, value }) => ({ ...JSON.parse(value), keyspace: key.slice(prefix.length) }));
}

function State({ schedule: { error, stale, running, last_success } }: { schedule: Schedule }) {
  if (error) return <Badge tone="bad">Failed</Badge>;
  if (stale) return <Badge tone="warn">Overdue</Badge>;
  if (running) return <Badge tone="accent">Running</Badge>;
  return last_success ? <Badge tone="good">Up to date</Badge> : <Badge>Waiting</Badge>;
}

function Schedules({ schedules, isCurrent }: Awaited<ReturnType<typeof readSchedules>>) {
  const numeric = ["Last success", "Size", "Kept"];
  if (schedules.length === 0) {
    return (
      <Empty title="No backup schedules">
        Start the members with --backup-target, then add a schedule.<code>lockstep backup schedule set hourly --every 1h --keep 24</code>
      </Empty>
    );
  }
  return (
    <>
      {!isCurrent && (
        <Notice tone="warn" title="These results may be old">
          The leader runs the schedules, and it did not respond.
        </Notice>
      )}
      {schedules.map(({ name, error }) => error && <Notice title={`The last backup of ${name} failed`}>{error}</Notice>)}
      <Table columns={["Schedule", "State", "Location", ...numeric]} numeric={numeric}>
        {schedules.map((one) => (
          <tr key={one.name}>
            <td>
              <strong>{one.name}</strong>
              <small>
                every {duration(one.every_seconds)}
                {one.encrypted && ", encrypted"}
              </small>
            </td>
            <td>
              <State schedule={one} />
            </td>
            <td class="mono">{one.last_backup || one.url}</td>
            <td class="number">{one.last_success ? ago(1000 * one.last_success) : "Never"}</td>
            <td class="number">{one.last_bytes ? size(one.last_bytes) : "–"}</td>
            <td class="number">
              {one.kept} of {one.keep}
            </td>
          </tr>
        ))}
      </Table>
    </>
  );
}

export function Backups() {
  const { cluster } = useApp();
  const isKv = cluster?.service === "";
  // The overview has to find the leader first.
  const schedules = useLoad(async () => cluster && readSchedules(), [!cluster], 5000);
  const { data: snapshots = [] } = useLoad(async () => (isKv ? readSnapshots() : []), [isKv], 5000);
  return (
    <>
      <Card title="Schedules">
        <Await value={schedules}>{(data) => data && <Schedules {...data} />}</Await>
      </Card>
      {snapshots.length > 0 && (
        <Card title="Last snapshots">
          <Table columns={["Keyspace", "Saved", "Size"]} numeric={["Size"]}>
            {snapshots.map(({ keyspace, time, bytes_sent }) => (
              <tr>
                <td>{keyspace}</td>
                <td>{ago(Date.parse(time))}</td>
                <td class="number">{size(bytes_sent)}</td>
              </tr>
            ))}
          </Table>
        </Card>
      )}
    </>
  );
}
