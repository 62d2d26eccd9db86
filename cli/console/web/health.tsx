// The findings of `lockstep doctor`, and the badge that sums them up.
import { mainApi } from "./api";
import type { Cluster, Tone } from "./cluster";
import { Notice } from "./widgets";

type Severity = "critical" | "warning" | "unknown";
interface Finding {
  check: string;
  severity: Severity;
  member: string;
  problem: string;
  repair: { text: string; command: string }[];
}
export interface Health {
  status: Severity | "healthy";
  examined: number;
  can_lose: { nodes: number; text: string } | null;
  nodes: { id: string; release: string; zone: string }[];
  findings: Finding[];
}

const BADGES: Record<Health["status"], { label: string; tone: Tone }> = {
  healthy: { label: "Healthy", tone: "good" },
  unknown: { label: "Health unknown", tone: "plain" },
  warning: { label: "Degraded", tone: "warn" },
  critical: { label: "Critical", tone: "bad" },
};
const UNKNOWN: Health = { status: "unknown", examined: 0, can_lose: null, nodes: [], findings: [] };

/** A failed load must not leave an earlier "Healthy" on the page. */
export const loadHealth = () => mainApi.call<Health>("health").catch(() => UNKNOWN);

export function badgeOf({ newest, leader }: Cluster, health?: Health) {
  if (!newest) return { label: "Unreachable", tone: "bad" };
  if (!leader) return { label: "No leader", tone: "bad" };
  return health ? BADGES[health.status] : { label: "Examining", tone: "plain" };
}

export function Findings({ cluster, health }: { cluster: Cluster; health?: Health }) {
  if (!health) return null;
  if (health.examined === 0) {
    return (
      <>
        {cluster.alarms.map((alarm) => (
          <Notice key={alarm} tone="warn" title="Alarm">
            {alarm}
          </Notice>
        ))}
        <small>The health of the cluster is unknown: no member has sent its report, which needs root or the admin token.</small>
      </>
    );
  }
  return (
    <>
      {health.findings.map(({ check, severity, member, problem, repair }) => (
        <Notice key={check + member + problem} tone={BADGES[severity].tone} title={member ? `${member}: ${problem}` : problem}>
          <details>
            <summary>
              {severity}, <code>{check}</code>: what to do
            </summary>
            {repair.map(({ text, command }) => (
              <div key={text}>
                {text}
                {command && <pre>{command}</pre>}
              </div>
            ))}
          </details>
        </Notice>
      ))}
    </>
  );
}
