// The charts' points. Members keep the last hour; for older releases they come from consecutive scrapes of /metrics.
import type { Api } from "./api";
import { sum } from "./format";

const POINTS_MAX = 90;

/** Each metric is summed over its labels. */
type Samples = Record<string, number | undefined>;
export interface Point {
  time: number;
  commits?: number;
  requests?: number;
  fsyncMs?: number;
  bytes?: number;
  p50Ms?: number;
  p99Ms?: number;
}
export interface Metrics {
  time: number;
  byEndpoint: Record<string, Samples | undefined>;
  points: Point[];
}

function parse(text: string): Samples {
  const samples: Samples = {};
  for (const [, name, labels = "", value] of text.matchAll(/^(\w+)(\{.*\})? (\S+)$/gm)) {
    // These calls are mostly the console's own polling.
    if (!/grpc_method="(Status|MemberList)"/.test(labels)) samples[name] = (samples[name] ?? 0) + Number(value);
  }
  return samples;
}

function pointBetween(before: Metrics, now: Metrics): Point {
  const seconds = (now.time - before.time) / 1000;
  // A member that is new or has restarted has no increase.
  const increases = (...names: string[]) =>
    names.flatMap((name) =>
      Object.keys(now.byEndpoint)
        .map((endpoint) => (now.byEndpoint[endpoint]?.[name] ?? NaN) - (before.byEndpoint[endpoint]?.[name] ?? NaN))
        .filter((increase) => increase >= 0),
    );
  const commitIndex = ({ byEndpoint }: Metrics) =>
    Math.max(
      ...Object.values(byEndpoint).map(
        (of) => of?.lockstep_raft_commit_index ?? of?.etcd_server_proposals_committed_total ?? of?.docs_hub_applied_index ?? -Infinity,
      ),
    );
  const commits = commitIndex(now) - commitIndex(before);
  const requests = increases("grpc_server_started_total", "docs_hub_api_requests_total", "docs_hub_pulls_total", "docs_hub_pushes_total");
  const fsyncs = sum(increases("etcd_disk_wal_fsync_duration_seconds_count"));
  return {
    time: now.time,
    commits: Number.isFinite(commits) ? Math.max(0, commits) / seconds : undefined,
    requests: requests.length > 0 ? sum(requests) / seconds : undefined,
    fsyncMs: fsyncs > 0 ? (1000 * sum(increases("etcd_disk_wal_fsync_duration_seconds_sum"))) / fsyncs : undefined,
  };
}

/** `missing` names the members whose requests the points lack. */
export async function loadHistory(api: Api): Promise<{ points: Point[]; missing: string[] }> {
  const { members, points } = await api.call<{ members: { name: string; problem?: string }[]; points: { age_ms: number }[] }>("history");
  const now = Date.now();
  return {
    points: points.map((point) => ({ ...point, time: now - point.age_ms })),
    missing: members.filter((member) => member.problem).map((member) => member.name),
  };
}

export async function loadMetrics(api: Api, before?: Metrics): Promise<Metrics> {
  const pages = await api.call<Record<string, string>>("metrics");
  const byEndpoint = Object.fromEntries(Object.entries(pages).map(([endpoint, text]) => [endpoint, parse(text)]));
  const now: Metrics = { time: Date.now(), byEndpoint, points: [] };
  return before ? { ...now, points: [...before.points, pointBetween(before, now)].slice(-POINTS_MAX) } : now;
}
