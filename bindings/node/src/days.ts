// The dates of a memory command, in the user's time zone.
import type { Document } from "bson";

const DAY_MS = 86_400_000;

/** Local time minus UTC. */
function offsetMs(zone: string, ms: number): number {
  const text = /^([+-]|Z$)/.test(zone) ? zone : new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" }).format(ms);
  const [, sign, hours = 0, minutes = 0, seconds = 0] = /([+-])(\d\d):?(\d\d)?:?(\d\d)?$/.exec(text) ?? [];
  return (sign === "-" ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
}

/** The first instant of a day such as "2026-03-10". Other text stays, and the library refuses it. */
function startOfDay(day: string, zone = "+00"): Date | string {
  const utc = new Date(`${day}T00:00:00Z`);
  if (utc.toJSON()?.slice(0, 10) !== day) return day;
  // The clocks may skip midnight or repeat it.
  const midnight = utc.getTime();
  const readings = [-DAY_MS, DAY_MS].map((distance) => midnight - offsetMs(zone, midnight + distance));
  return new Date(Math.min(...readings.filter((ms) => ms + offsetMs(zone, ms) >= midnight)));
}

const isPlain = (value: unknown): value is Document => value instanceof Object && Object.getPrototypeOf(value) === Object.prototype;

/** A copy of a filter with `change` applied to each operand of the conditions on `field`. */
function mapOperands(part: unknown, field: string, change: (operand: unknown) => unknown, isOperand = false): unknown {
  if (Array.isArray(part)) return part.map((item) => mapOperands(item, field, change, isOperand));
  if (!isPlain(part) || (isOperand && ("$regex" in part || "$type" in part))) return isOperand ? change(part) : part;
  return Object.fromEntries(Object.entries(part).map(([name, value]) =>
    [name, name === field || /^\$(and|n?or|not|eq|ne|[gl]te?|n?in)$/.test(name) ? mapOperands(value, field, change, isOperand || name === field) : value]));
}

/** Turns the days under `field` into dates. Other text, a number or a pattern there is meant for the stored form, and so then are the days. */
function filterWithDays(filter: unknown, field: string, zone: string | undefined): unknown {
  let hasDays = false;
  let testsStoredForm = false;
  const dated = mapOperands(filter, field, (operand) => {
    const date = typeof operand === "string" ? startOfDay(operand, zone) : operand;
    hasDays ||= date !== operand;
    testsStoredForm ||= !(date instanceof Date || date === null || typeof date === "boolean");
    return date;
  });
  return hasDays && !testsStoredForm ? dated : filter;
}

/** Turns the days in a command into dates. */
export function resolveDays(command: Document, zone: string | undefined): Document {
  for (const field of ["at", "validUntil", "asOf"]) {
    if (typeof command[field] === "string") command[field] = startOfDay(command[field], zone);
  }
  if (command.filter) command.filter = filterWithDays(filterWithDays(command.filter, "at", zone), "validUntil", zone);
  return command;
}
