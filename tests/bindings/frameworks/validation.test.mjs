// LangGraph's own tests of a checkpointer, for vitest.
import { deltaChannelHistoryTests, validate } from "@langchain/langgraph-checkpoint-validation";
import { open } from "lockstep-docs";
import { LockstepSaver } from "lockstep-docs/langgraph";

const store = await open("validation", { durability: "async" });
let count = 0;
const initializer = {
  checkpointerName: "lockstep-docs",
  createCheckpointer: () => new LockstepSaver(store, { collection: `checkpoints${count++}` }),
  afterAll: () => store.close(),
};
validate(initializer);
deltaChannelHistoryTests(initializer);
