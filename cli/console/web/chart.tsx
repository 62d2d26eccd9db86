// A tile with a series' current value and its course.
import { duration } from "./format";
import type { Point } from "./metrics";
import { Tile } from "./widgets";

interface Props {
  label: string;
  points: Point[];
  field: keyof Point;
  format(value: number): string;
}

const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1200, 1800, 3600];
const TICKS_MAX = 3;

/** Round local times between `from` and `to`, in milliseconds. */
function TimeAxis({ from, to }: { from: number; to: number }) {
  const step = 1000 * (TICK_SECONDS.find((seconds) => 1000 * seconds * TICKS_MAX > to - from) ?? Math.ceil((to - from) / TICKS_MAX / 3.6e6) * 3600);
  const zone = 60_000 * new Date(to).getTimezoneOffset();
  const ticks = [];
  for (let time = Math.ceil((from - zone) / step) * step + zone; time <= to; time += step) ticks.push(time);
  return (
    <div class="axis">
      {ticks.map((time) => {
        const percent = (100 * (time - from)) / (to - from);
        const date = new Date(time);
        // A label slides along its tick, so that it stays inside the tile at both ends.
        return (
          <span key={time} style={{ left: `${percent}%` }}>
            <time dateTime={date.toISOString()} style={{ translate: `${-percent}%` }}>
              {date.toTimeString().slice(0, step < 60_000 ? 8 : 5)}
            </time>
          </span>
        );
      })}
    </div>
  );
}

/** All charts of one `points` share their time axis, also if a series has gaps. */
export function Chart({ label, points, field, format }: Props) {
  const known = points.filter((point) => point[field] !== undefined);
  const peak = Math.max(0, ...known.map((point) => point[field]!));
  const span = points.length > 1 ? points.at(-1)!.time - points[0].time : 0;
  const x = (point: Point) => (100 * (point.time - points[0].time)) / span;
  const line = known.map((point) => `${x(point)},${39 - (34 * point[field]!) / (peak || 1)}`).join(" ");
  const current = points.at(-1)?.[field];
  return (
    <Tile label={label} value={current === undefined ? "–" : format(current)}>
      <svg class="chart" viewBox="0 0 100 40" preserveAspectRatio="none" aria-hidden="true">
        {span > 0 && known.length > 1 && (
          <>
            <polygon points={`${x(known[0])},40 ${line} ${x(known.at(-1)!)},40`} />
            <polyline points={line} />
          </>
        )}
      </svg>
      {span > 0 ? <TimeAxis from={points[0].time} to={points[0].time + span} /> : <div class="axis" />}
      <small>{known.length > 0 ? `Peak ${format(peak)}${span > 0 ? ` over ${duration(span / 1000)}` : ""}` : "No samples yet"}</small>
    </Tile>
  );
}
