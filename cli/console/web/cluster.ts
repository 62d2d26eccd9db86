// What the members report, and what that means for the cluster.
import { type Api, mainApi } from "./api";
import { hex } from "./format";

interface Status {
  header?: { cluster_id?: string; member_id?: string; revision?: string; service?: string };
  version?: string;
  dbSize?: string;
  leader?: string;
  raftTerm?: string;
  raftAppliedIndex?: string;
  errors?: string[];
}
interface Probe {
  endpoint: string;
  status?: Status;
  error?: string;
}
interface Listed {
  ID: string;
  name?: string;
  clientURLs?: string[];
  isLearner?: boolean;
}
export type Member = Listed & Probe & { name: string };
export type Tone = "good" | "warn" | "bad" | "accent" | "plain";

export interface Cluster {
  members: Member[];
  probes: Probe[];
  /** Of the member that has applied the most. Missing if none responds. */
  newest?: Status;
  leader?: Member;
  /** Empty for the key-value store. */
  service: string;
  alarms: string[];
}

export const applied = (status?: Status) => Number(status?.raftAppliedIndex ?? 0);

function joinProbe(member: Listed, probes: Probe[]): Member {
  const probe = probes.find(({ status }) => status?.header?.member_id === member.ID) ??
    probes.find(({ status, endpoint }) => !status && member.clientURLs?.some((url) => url.endsWith(endpoint))) ?? {
      endpoint: member.clientURLs?.[0] ?? "",
      error: "It advertises no usable client URL. Add its address to --endpoints.",
    };
  return { ...member, ...probe, name: member.name || hex(member.ID) };
}

function explainAlarm(reporter: Member, text: string, members: Member[]): string {
  const [, id, alarm] = /^memberID:(\d+) alarm:(\w+)/.exec(text) ?? [];
  if (!alarm) return `${reporter.name}: ${text}`;
  const name = members.find((member) => member.ID === id)?.name ?? hex(id);
  return `${alarm} on ${name}`;
}

export async function loadCluster(api: Api): Promise<Cluster> {
  const { list, nodes: probes } = await api.call<{ list: { header?: Status["header"]; members?: Listed[] }; nodes: Probe[] }>("overview");
  const members = (list.members ?? []).map((member) => joinProbe(member, probes)).sort((a, b) => a.name.localeCompare(b.name));
  const statuses = probes.flatMap(({ status }) => status ?? []).sort((a, b) => applied(b) - applied(a));
  const [latestTerm] = statuses.filter((status) => status.leader).sort((a, b) => Number(b.raftTerm) - Number(a.raftTerm));
  const alarms = members.flatMap((member) =>
    (member.status?.errors ?? []).filter((text) => !text.endsWith("no leader")).map((text) => explainAlarm(member, text, members)),
  );
  return {
    members,
    probes,
    newest: statuses.at(0),
    leader: members.find((member) => member.ID === latestTerm?.leader),
    service: (statuses.at(0) ?? list).header?.service ?? "",
    alarms: [...new Set(alarms)],
  };
}

export interface Group {
  id: string;
  keyspace?: string;
  begin?: string;
  end?: string;
  leader?: string;
  voters?: string[];
  /** Where a partition is or will be. Absent: on every member. */
  nodes?: string[];
  bytes?: string;
  port_offset?: string;
  locks?: string;
  problem?: string;
}
export interface Catalog {
  nodes: { id: string; name?: string; is_learner?: boolean }[];
  groups: Group[];
}

export const loadCatalog = () => mainApi.call<Catalog>("lockstep.admin.v1.Admin/Status");
