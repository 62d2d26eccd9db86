// A LangGraph run pauses for approval on one store, and resumes on another after a sync.
import { randomUUID } from "node:crypto";
import { Annotation, Command, interrupt, START, StateGraph } from "@langchain/langgraph";
import { open } from "lockstep-docs";
import { LockstepSaver, LockstepStore } from "lockstep-docs/langgraph";

async function draft(trip, { store }) {
  await store.put(["users", "ann"], "seat", { side: "window" });
  return { plan: `the night train to ${trip.city}` };
}

async function book(trip, { store }) {
  if (interrupt(`Book ${trip.plan}?`) !== "yes") return { outcome: "cancelled" };
  const seat = await store.get(["users", "ann"], "seat");
  return { outcome: `booked ${trip.plan}, ${seat?.value.side ?? "any"} seat` };
}

function graphOn(store) {
  const builder = new StateGraph(Annotation.Root({ city: Annotation, plan: Annotation, outcome: Annotation }));
  builder.addSequence({ draft, book }).addEdge(START, "draft");
  return builder.compile({ checkpointer: new LockstepSaver(store), store: new LockstepStore(store) });
}

const { LOCKSTEP_HUB: hub, LOCKSTEP_TOKEN: token } = process.env;
if (!hub || !token) {
  console.error("usage: LOCKSTEP_HUB=URL LOCKSTEP_TOKEN=TOKEN node resume.mjs");
  process.exit(1);
}
const config = { configurable: { thread_id: randomUUID() } };

const laptop = await open("laptop");
console.log("The laptop asks:", (await graphOn(laptop).invoke({ city: "Bern" }, config)).__interrupt__[0].value);
await laptop.sync(hub, { token, tenant: "acme" });
await laptop.close();

const phone = await open("phone");
await phone.sync(hub, { token, tenant: "acme" });
console.log("The phone has", (await graphOn(phone).invoke(new Command({ resume: "yes" }), config)).outcome);
await phone.close();
