// The dates of a memory command, in the user's time zone.
import type { Document } from "bson";

const DAY_MS = 86_400_000;

/** Local time minus UTC. Intl knows offsets as zones only from Node 22 on. */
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

/** Turns the days in a command into dates. */
export function resolveDays(command: Document, zone: string | undefined): Document {
  for (const field of ["at", "validUntil", "asOf"]) {
    if (typeof command[field] === "string") command[field] = startOfDay(command[field], zone);
  }
  return command;
}
