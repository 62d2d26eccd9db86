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
      <small>{known.length > 0 ? `Peak ${format(peak)}${span > 0 ? ` over ${duration(span / 1000)}` : ""}` : "No samples yet"}</small>
    </Tile>
  );
}
